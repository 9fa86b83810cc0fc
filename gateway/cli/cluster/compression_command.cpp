// `distrikv compression`: shows the setting, and what it saves or would save. layout_commands.cpp has `on`
// and `off`.
#include "gateway/cli/cluster/compression_command.hpp"

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "gateway/cli/cluster/compaction_run.hpp"
#include "gateway/cli/cluster/prose.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/cluster/usable_space.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/shell_command.hpp"

namespace dkv::cli {

namespace {

// A smaller gain is within the error of an estimate.
constexpr std::uint64_t kNotableGainShare = 5;

/// The live data of one copy, or of several.
struct CompressionSizes {
  std::uint64_t plain = 0;
  std::uint64_t stored = 0;
  std::uint64_t estimated = 0;  // after a compaction with compression

  void add(const compact::Answer& answer) {
    plain += answer.plain_bytes;
    stored += answer.bytes_before;
    estimated += answer.bytes_after;
  }
  void put_into(Json& json) const {
    json["plain_bytes"] = plain;
    json["stored_bytes"] = stored;
    json["estimated_bytes"] = estimated;
  }
  std::string saving_at(std::uint64_t bytes) const {
    const std::uint64_t saved = plain - std::min(plain, bytes);
    return format_size(saved) + " of " + format_size(plain) + " (" +
           std::to_string(100 * saved / std::max<std::uint64_t>(plain, 1)) + "%)";
  }
};

CompressionSizes total_of(const CompactionRun& run) {
  CompressionSizes total;
  for (const CompactedCopy& copy : run.copies()) {
    if (!copy.error) total.add(copy.progress);
  }
  return total;
}

std::string compression_summary(bool is_on, const CompressionSizes& total, const GlobalOptions& options) {
  const std::string compact = cluster_command("compact", options);
  const bool may_gain = total.estimated < total.stored - total.stored / kNotableGainShare;
  std::string state = is_on ? "Compression is on." : "Compression is off.";
  if (total.plain == 0) return state;
  if (total.stored == total.plain && !may_gain)
    return state + " The stored values are too few, too small, too large or too random to gain much.";
  if (is_on) {
    return state + " It saves " + total.saving_at(total.stored) + '.' +
           (may_gain
                ? " To save about " + format_size(total.stored - total.estimated) + " more, run: " + compact
                : "");
  }
  if (total.stored < total.plain) {
    return state + " Values that are still compressed save " + total.saving_at(total.stored) +
           ". To expand them where the disk has space, run: " + compact;
  }
  return state + " It would save about " + total.saving_at(total.estimated) +
         ". To use it, run: " + cluster_command("compression on", options) + " && " + compact;
}

Json compression_json(bool is_on, const CompactionRun& run) {
  Json json{{"ok", !run.has_failures()}, {"compression", is_on}};
  total_of(run).put_into(json);
  json["copies"] = Json::array();
  for (const CompactedCopy& copy : run.copies()) {
    Json one = copy.json();
    CompressionSizes sizes;
    sizes.add(copy.progress);
    if (!copy.error) sizes.put_into(one);
    json["copies"].push_back(std::move(one));
  }
  return json;
}

void print_compression(bool is_on, const CompactionRun& run, const GlobalOptions& options) {
  Table table({"NODE", "SHARD", "PLAIN", "STORED", "ESTIMATE"});
  for (const CompactedCopy& copy : run.copies()) {
    const auto size = [&](std::uint64_t bytes) { return Cell{copy.error ? "-" : format_size(bytes)}; };
    table.add({{copy.node->node->name},
               {copy.shard->name},
               size(copy.progress.plain_bytes),
               size(copy.progress.bytes_before),
               size(copy.progress.bytes_after)});
  }
  if (!run.copies().empty()) {
    table.print();
    std::printf("\n");
  }
  print_prose(compression_summary(is_on, total_of(run), options));
  for (const CompactedCopy& copy : run.copies()) {
    if (!copy.error) continue;
    print_escaped("! Shard " + copy.shard->name + " on " + copy.node->node->name +
                  " was not measured: " + copy.error->message);
  }
}

class CompressionCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "compression",
        .summary = "Show what compressing values saves, or turn it on or off",
        .details =
            "Without a command, this shows each copy's live data: PLAIN without compression, STORED as it "
            "is now, and an ESTIMATE for a compaction with compression, from a sample.",
        .examples = "distrikv compression\ndistrikv compression on\n",
        .exit_codes = "0 success, 2 usage error or access denied, 3 a copy was not measured",
        .needs_admin = true};
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options, kCompactPatience);
    if (!made) return made.error();
    const auto patience = made->deadline;
    made->deadline = std::min<std::chrono::milliseconds>(patience, kDefaultTimeout);
    Observer client(*made);
    const auto view = look_at_cluster(client, StatusDetail::usage);
    if (!view) return view.error();
    const Topology& topology = *view->topology;
    CompactionRun run(*view, patience, true);
    if (std::ranges::count(topology.shards, StoreKind::lmdb, &ShardInfo::store) > 0) {
      if (auto chosen = run.choose_copies("", ""); !chosen) return chosen.error();
      if (auto ran = run.run(client); !ran) return ran.error();
    }
    options.json ? print(compression_json(topology.compression, run))
                 : print_compression(topology.compression, run, options);
    return run.has_failures() ? kUnavailable : kOk;
  }
};

}  // namespace

std::optional<std::string> check_space_for_plain_values(const GlobalOptions& options) {
  const auto made = client_options(options);
  if (!made) return std::nullopt;
  Observer client(with_deadline(*made, kSpaceCheckTime));
  const auto view = look_at_cluster(client, StatusDetail::usage);
  if (!view) return std::nullopt;
  CompactionRun run(*view, kSpaceCheckTime, true);
  if (!run.choose_copies("", "") || !run.run(client)) return std::nullopt;
  std::vector<std::string> shortages;
  for (const Answer& node : view->answers) {
    CompressionSizes sizes;
    for (const CompactedCopy& copy : run.copies()) {
      if (copy.node == &node && !copy.error) sizes.add(copy.progress);
    }
    if (auto shortage = describe_shortage(node, sizes.plain - std::min(sizes.plain, sizes.stored)))
      shortages.push_back(std::move(*shortage));
  }
  if (shortages.empty()) return std::nullopt;
  return "plain values do not fit on the disks: " + list(shortages) +
         ". Each write expands its value, even one that only renews a TTL, until writes fail with disk_full. "
         "Add space, or run: " +
         cluster_command("compression on", options);
}

void add_compression_command(Commands& commands) { add<CompressionCommand>(commands); }

}  // namespace dkv::cli
