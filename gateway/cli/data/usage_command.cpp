// `distrikv usage`: keys and bytes per prefix.
#include <algorithm>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/common/json/prefix_usage.hpp"
#include "gateway/text/quota_text.hpp"

namespace dkv::cli {

namespace {

/// Bounds the memory of the table.
constexpr std::int64_t kMaxUsageRows = 100'000;

/// It asks primaries. That of `prefix` comes first, because the scan of a tag has needed no other.
std::vector<QuotaStatus> readable_quotas(Client& client, std::string_view prefix) {
  const auto topology = client.topology();
  if (!topology) return {};
  std::vector<ShardInfo> shards = (*topology)->shards;
  const ShardId owner = (*topology)->owner_of(prefix);
  std::stable_partition(shards.begin(), shards.end(),
                        [&](const ShardInfo& shard) { return shard.id == owner; });
  for (const ShardInfo& shard : shards) {
    const auto status = client.quotas({&(*topology)->find_node(shard.primary)->rpc, 1}).front();
    if (status) return status->quotas;
    if (status.error().code != Errc::unavailable) break;
  }
  return {};
}

std::string quota_size_text(const Quota& quota) {
  return format_size(quota.max_bytes) + (quota.evicts ? ", evicts" : "");
}

void print_usage(http::PrefixUsage& usage, std::vector<Quota> quotas) {
  std::vector<std::string> headings{"SIZE", "KEYS", "SHARE", "NAME"};
  if (!quotas.empty()) headings.emplace_back("QUOTA");
  Table table(std::move(headings));
  const auto add_row = [&](const http::UsageEntry& entry, const std::string& name) {
    std::vector<Cell> row{
        {format_size(entry.bytes)},
        {std::to_string(entry.keys)},
        {std::to_string(entry.bytes * 100 / std::max<std::uint64_t>(usage.total().bytes, 1)) + '%'},
        {name}};
    const auto quota = std::ranges::find(quotas, entry.name, &Quota::prefix);
    if (quota != quotas.end() && !entry.is_key) {
      row.push_back(
          {std::to_string(entry.bytes * 100 / quota->max_bytes) + "% of " + quota_size_text(*quota)});
      quotas.erase(quota);
    }
    table.add(std::move(row));
  };
  const auto& entries = usage.largest();
  for (const http::UsageEntry& entry : entries) add_row(entry, printable_field(entry.name));
  add_row(usage.total(), "(total)");
  table.print();
  if (const std::uint64_t hidden = usage.entry_count() - entries.size(); hidden != 0)
    print_escaped("The total includes " + std::to_string(hidden) + " more, which a higher --limit shows.");
  for (const Quota& quota : quotas)
    print_escaped("Quota on " + quota_subject(quota.prefix) + ": " + quota_size_text(quota) + '.');
}

class UsageCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "usage",
            .summary = "Show the keys and bytes under each prefix, largest first",
            .details =
                "Sizes are those of keys and values, without replicas, as a quota counts them. The command "
                "scans the keys, but not their values. It needs a grant that covers PREFIX.",
            .examples =
                "distrikv usage\n"
                "distrikv usage ccache/ --depth 2\n"
                "distrikv usage --delimiter : --sort keys\n",
            .exit_codes = "0 success, 2 usage error or access denied, 3 a shard is unavailable"};
  }

  void declare(Usage& usage) override {
    usage.argument("PREFIX", query_.prefix, "Only keys with this prefix").optional();
    usage.option("--depth", "N", query_.depth, "Levels below PREFIX (default: 1)")
        .range(1, http::kMaxUsageDepth);
    usage.option("--delimiter", "TEXT", query_.delimiters, "What ends a level (default: /); may be repeated")
        .not_empty();
    usage.option("--limit", "N", query_.limit, "Maximum number of rows (default: 50)")
        .range(1, kMaxUsageRows);
    usage.choice("--sort", query_.sorts_by_keys, {{"bytes", false}, {"keys", true}},
                 "The order of the rows (default: bytes)");
  }

  Result<int> run(const GlobalOptions& options) override {
    return CallSettings().with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      http::PrefixUsage usage(query_);
      ProgressMeter progress("Measuring", ProgressMeter::Unit::records);
      while (!usage.is_complete()) {
        const auto page = client.scan(usage.next_page());
        if (auto counted = page ? usage.add(*page) : page.error(); !counted) return counted.error();
        progress.set_done(usage.total().keys);
      }
      progress.clear();
      const auto quotas = http::quotas_touching(readable_quotas(client, query_.prefix), query_.prefix);
      if (options.json) {
        print(http::usage_json(usage, quotas));
      } else {
        print_usage(usage, quotas);
      }
      return kOk;
    });
  }

 private:
  http::UsageQuery query_;
};

}  // namespace

void add_usage_command(Commands& commands) { add<UsageCommand>(commands); }

}  // namespace dkv::cli
