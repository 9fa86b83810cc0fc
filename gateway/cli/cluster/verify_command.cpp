// `distrikv verify`: compares replicas with their primaries while they serve, and repairs one on request.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "gateway/cli/cluster/comparison_report.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "messages/admin/repair.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::seconds kVerifyPatience{10};
// A silent node must leave time for more attempts.
constexpr int kCallsPerPatience = 3;
// Under a rate limit, ranges are this many to a second.
constexpr std::uint64_t kLimitedRangesPerSecond = 10;
constexpr std::chrono::milliseconds kRebuildPollInterval{100};

class VerifyReplicasCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "verify",
        .summary = "Compare replicas with their primaries while they serve",
        .details =
            "Names the keys that differ or are damaged, and prints the command that repairs them. Nothing "
            "is changed without --repair. A copy that makes no progress for --timeout (default: 10) is "
            "reported as not compared.",
        .examples =
            "distrikv verify\n"
            "distrikv verify delhi --max-rate 20MiB\n"
            "distrikv verify delhi --repair delhi-replica\n",
        .exit_codes =
            "0 all copies are equal, 1 differences or damage found, 2 usage error or access denied, 3 a "
            "copy could not be compared"};
  }

  void declare(Usage& usage) override {
    usage.argument("SHARD", shard_name_, "Shard name (default: all)").optional().not_empty();
    usage
        .option("--repair", "NODE", repaired_node_,
                "If this replica differs or is damaged, replace its data with the primary's and verify again")
        .not_empty();
    usage.flag("--overwrite", overwrites_,
               "With --repair: give up the replica's old data if the disk has no room to keep it");
    limit_.declare(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options, kVerifyPatience);
    if (!made) return made.error();
    if (!repaired_node_.empty() && shard_name_.empty()) {
      return Error{Errc::bad_request,
                   "--repair needs a shard: distrikv verify SHARD --repair " + repaired_node_};
    }
    if (overwrites_ && repaired_node_.empty())
      return Error{Errc::bad_request, "--overwrite needs --repair NODE"};
    patience_ = made->deadline;
    made->deadline = std::clamp<std::chrono::milliseconds>(patience_ / kCallsPerPatience,
                                                           std::chrono::milliseconds(1), kDefaultTimeout);
    Observer client(*made);
    auto findings = verify_shards(client, options, repaired_node_);
    if (findings && has_rebuilt_) findings = verify_shards(client, options, {});
    if (!findings) return findings.error();
    return conclude_findings(*findings, options);
  }

 private:
  Result<std::vector<ShardId>> chosen_shards(const Topology& topology) const {
    std::vector<ShardId> shards;
    std::vector<std::string> names;
    for (const ShardInfo& shard : topology.shards) {
      names.push_back(shard.name);
      if (shard_name_.empty() || shard.name == shard_name_) shards.push_back(shard.id);
    }
    if (shards.empty())
      return Error{Errc::bad_request,
                   "there is no shard \"" + shard_name_ + "\"; the cluster has " + list(names)};
    if (repaired_node_.empty()) return shards;
    const NodeInfo* node = topology.find_node(repaired_node_);
    if (node == nullptr || !is_member(*topology.find_shard(shards.front()), node->id))
      return Error{Errc::bad_request,
                   "no node \"" + repaired_node_ + "\" has a replica of shard " + shard_name_};
    return shards;
  }

  /// Prints each shard as soon as it is done. Rebuilds the copy on `to_repair` instead, if it needs that.
  Result<std::vector<ShardFindings>> verify_shards(Observer& client, const GlobalOptions& options,
                                                   const std::string& to_repair) {
    auto view = look_at_cluster(client);
    if (!view && view.error().code == Errc::forbidden)
      return Error{Errc::forbidden, "verify needs the role admin"};
    if (!view) return view.error();
    const auto shards = chosen_shards(*view->topology);
    if (!shards) return shards.error();
    ProgressMeter meter("Comparing", ProgressMeter::Unit::records);
    const auto on_range = [&](std::uint64_t keys, std::uint64_t bytes) {
      meter.add(keys);
      limit_.wait(bytes);
    };
    Comparison comparison(client, std::move(*view), {patience_, range_bytes(), on_range});
    meter.set_total(comparison.estimate_keys(*shards));
    std::vector<ShardFindings> all;
    for (const ShardId shard : *shards) {
      auto findings = comparison.compare(shard);
      meter.clear();
      if (!findings) return findings.error();
      if (findings->copies.empty()) continue;
      const auto copy = std::ranges::find(findings->copies, to_repair, &CopyFindings::node);
      if (copy != findings->copies.end()) {
        if (auto repaired = repair(client, comparison, *findings, *copy); !repaired) return repaired.error();
      }
      if (!options.json && (to_repair.empty() || !has_rebuilt_)) print_findings(*findings, options);
      all.push_back(std::move(*findings));
    }
    if (all.empty()) return Error{Errc::unavailable, "the shard was removed during the comparison"};
    return all;
  }

  std::uint64_t range_bytes() const {
    const std::uint64_t limited = limit_.bytes_per_second() / kLimitedRangesPerSecond;
    return limited == 0 ? verify::kMaxRangeBytes : std::min(limited, verify::kMaxRangeBytes);
  }

  static bool waits_for_room(Observer& client, ShardId shard, NodeId node) {
    const auto view = look_at_cluster(client);
    const MemberStatus* copy = view ? view->member(node, shard) : nullptr;
    return copy != nullptr && problem_of(*copy).lacks_room_for_repair;
  }

  /// The nodes make sure that the primary passes a scrub first, and keep the replica's files until the end.
  Result<void> repair(Observer& client, Comparison& comparison, const ShardFindings& shard,
                      const CopyFindings& copy) {
    const CopyFindings& primary = shard.copies.front();
    const auto refusal = [](Errc code, const std::string& why) {
      return Error{code, why + ". Nothing was changed"};
    };
    if (&copy == &primary) {
      return refusal(Errc::bad_request,
                     copy.node + " is the primary of shard " + shard.name + ": run distrikv failover first");
    }
    if (!copy.is_bad() && !(overwrites_ && waits_for_room(client, shard.id, copy.id))) {
      warn("no difference or damage was found on " + copy.node + ", so it was not rebuilt");
      return {};
    }
    if (primary.is_damaged()) {
      return refusal(Errc::bad_request, "the primary " + primary.node + " is damaged: run distrikv verify " +
                                            shard.name + " for advice");
    }
    if (!primary.problem.empty())
      return refusal(Errc::unavailable,
                     "the primary " + primary.node + " could not be read: " + primary.problem);
    const auto view = look_at_cluster(client);
    if (!view) return view.error();
    // The primary would wait for the replica, which only the keepers can drop from the in-sync set.
    if (!view->has_register_majority())
      return refusal(Errc::unavailable, "a majority of the keepers is unreachable: start them first");
    if (auto begun = comparison.rebuild(shard, copy.id, overwrites_); !begun) return begun;
    has_rebuilt_ = true;
    std::fprintf(stderr, "Asked for a repair of shard %s on %s from %s, which is scrubbed first.\n",
                 shard.name.c_str(), copy.node.c_str(), primary.node.c_str());
    await_rebuild(client, shard, copy.id);
    return {};
  }

  /// Returns when the replica is in sync, cannot be rebuilt, or has stalled. The next comparison shows which.
  void await_rebuild(Observer& client, const ShardFindings& shard, NodeId node) const {
    ProgressMeter meter("Rebuilding", ProgressMeter::Unit::records);
    meter.set_total(shard.keys);
    for (Wait wait(Wait::kSilent, patience_); wait.has_time();) {
      wait.pause(kRebuildPollInterval);
      const auto view = look_at_cluster(client);
      const MemberStatus* copy = view ? view->member(node, shard.id) : nullptr;
      if (copy == nullptr) continue;
      if (copy->ready || problem_of(*copy).is_repair_blocked) {
        if (!copy->problem.empty()) warn(copy->problem);
        return;
      }
      // The scrub of a large store takes long. The replica gives up by itself if it fails.
      if (copy->state == kAwaitingRepair && copy->damage.empty() && view->answers_at(shard.copies.front().id))
        wait.restart();
      if (copy->copied_records == 0 || copy->copied_records == meter.done()) continue;
      meter.set_done(copy->copied_records);
      wait.restart();
    }
  }

  std::string shard_name_;
  std::string repaired_node_;
  RateLimit limit_;
  std::chrono::milliseconds patience_{};
  bool overwrites_ = false;
  bool has_rebuilt_ = false;
};

}  // namespace

void add_verify_command(Commands& commands) { add<VerifyReplicasCommand>(commands); }

}  // namespace dkv::cli
