// `distrikv quota set`, `quota list` and `quota remove`.
#include <algorithm>

#include "gateway/cli/cluster/quota_change.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/common/diagnosis/findings/quota_findings.hpp"
#include "gateway/common/json/cluster_json.hpp"
#include "gateway/text/quota_text.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kQuotaGroup{"quota", "Limit the data under a prefix"};

/// The argument PREFIX. An unset shell variable must not stand for every key.
struct QuotaPrefix {
  std::string text;
  bool is_everything = false;

  void declare(Usage& usage) {
    usage.argument("PREFIX", text, "The start of the keys, such as ccache/");
    usage.flag("--everything", is_everything, "Confirm that an empty PREFIX means all keys");
  }

  Result<void> check() const {
    if (text.size() > kMaxKeyBytes) return Error{Errc::bad_request, "a prefix can have at most 480 bytes"};
    if (text.empty() == is_everything) return {};
    return Error{Errc::bad_request, is_everything
                                        ? "with --everything, PREFIX must be ''"
                                        : "PREFIX is empty; for a quota on all keys, add --everything"};
  }
};

class QuotaSetCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kQuotaGroup,
            .name = "set",
            .summary = "Add a quota, or replace the one on this prefix",
            .details =
                "A quota counts the bytes of keys and values once, without replicas. When it is full, writes "
                "that add data fail with disk_full. Quotas may nest, and a write must fit into all of "
                "them.\n\nThe command returns once every shard has counted its keys and enforces the quota.",
            .examples =
                "distrikv quota set uploads/ 500MiB\n"
                "distrikv quota set ccache/ 20GiB --evict\n",
            .exit_codes =
                "0 the quota is in force, 2 usage error, access denied or quotas not enabled, 3 a shard or "
                "the cluster is unavailable, and the quota may be stored",
            .needs_admin = true};
  }

  void declare(Usage& usage) override {
    prefix_.declare(usage);
    usage.parsed("SIZE", "", max_bytes_, read_quota_size, "Such as 500MiB, 10G or 1.5TB, in powers of 1024")
        .required();
    usage.flag("--evict", evicts_,
               "Make room by deleting the keys that expire next. Every key with a TTL becomes disposable");
  }

  Result<int> run(const GlobalOptions& options) override {
    if (auto valid = prefix_.check(); !valid) return valid.error();
    ClusterQuotaChannel channel(options);
    const auto outcome = admin::set_quota(channel, {prefix_.text, max_bytes_, evicts_});
    if (!outcome) return outcome.error();
    return print_outcome(*outcome, options.json);
  }

 private:
  QuotaPrefix prefix_;
  std::uint64_t max_bytes_ = 0;
  bool evicts_ = false;
};

std::vector<Cell> quota_row(const QuotaStatus& quota) {
  const Tone tone = quota.is_refusing ? Tone::bad : is_nearly_full(quota) ? Tone::warning : Tone::plain;
  const std::string at_least = quota.is_counted ? "" : ">= ";
  return {{quota.prefix.empty() ? "(all keys)" : printable_field(quota.prefix)},
          {at_least + format_size(quota.bytes)},
          {format_size(quota.max_bytes)},
          {at_least + std::to_string(quota.bytes * 100 / quota.max_bytes) + '%', tone},
          {at_least + std::to_string(quota.keys)},
          {quota.evicts ? "evict" : "refuse"},
          {std::to_string(quota.refused_writes)},
          {std::to_string(quota.evicted_keys)}};
}

class QuotaListCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kQuotaGroup,
            .name = "list",
            .summary = "List the quotas, and how full they are",
            .details =
                "REFUSED counts writes and EVICTED counts keys, since the nodes started. A user sees the "
                "quotas within its grants, and a monitor sees all.",
            .examples = "distrikv quota list\n",
            .exit_codes = "0 success, 2 usage error or access denied, 3 no node is reachable"};
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto listed = list_quotas(options);
    if (!listed) return listed.error();
    const std::vector<QuotaStatus>& quotas = *listed;
    for (const QuotaStatus& quota : quotas) {
      if (quota.evicts_new_keys) warn(one_line(new_keys_warning(quota)));
    }
    if (!std::ranges::all_of(quotas, [](const QuotaStatus& one) { return one.is_counted && one.is_fresh; }))
      warn("a shard is still counting or unavailable, so the sizes may be low or out of date");
    if (options.json || quotas.empty())
      return print_answer(options.json, {{"quotas", http::quotas_json(quotas, true)}},
                          credentials_path(options).empty() ? "There are no quotas."
                                                            : "There are no quotas that this user may see.");
    Table table({"PREFIX", "USED", "LIMIT", "USE%", "KEYS", "WHEN FULL", "REFUSED", "EVICTED"});
    for (const QuotaStatus& quota : quotas) table.add(quota_row(quota));
    table.print();
    return kOk;
  }
};

class QuotaRemoveCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kQuotaGroup,
            .name = "remove",
            .summary = "Remove a quota, and keep its keys",
            .examples = "distrikv quota remove uploads/\n",
            .exit_codes = "0 success, 2 usage error, access denied or no such quota, 3 cluster unavailable",
            .needs_admin = true};
  }

  void declare(Usage& usage) override { prefix_.declare(usage); }

  Result<int> run(const GlobalOptions& options) override {
    if (auto valid = prefix_.check(); !valid) return valid.error();
    ClusterQuotaChannel channel(options);
    auto outcome = admin::remove_quota(channel, prefix_.text);
    if (!outcome && outcome.error().code == Errc::not_found)
      return Error{Errc::bad_request, outcome.error().message + ". See distrikv quota list"};
    if (!outcome) return outcome.error();
    outcome->message = "the quota on " + quota_subject(prefix_.text) + " is removed";
    return print_outcome(*outcome, options.json);
  }

 private:
  QuotaPrefix prefix_;
};

}  // namespace

void add_quota_commands(Commands& commands) {
  add<QuotaSetCommand, QuotaListCommand, QuotaRemoveCommand>(commands);
}

}  // namespace dkv::cli
