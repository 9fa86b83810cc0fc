#include "gateway/cli/cluster/compaction_run.hpp"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kCompactPollInterval{100};

/// Accepts an empty name, or that of one of the cluster's shards or nodes.
Result<void> check_named(const std::string& kind, const auto& all, const std::string& name) {
  std::vector<std::string> names;
  names.reserve(all.size());
  for (const auto& one : all) names.push_back(one.name);
  if (name.empty() || std::ranges::count(names, name) > 0) return {};
  return Error{Errc::bad_request,
               "there is no " + kind + " \"" + name + "\"; the cluster has " + list(names)};
}

}  // namespace

Json CompactedCopy::json() const {
  Json one{{"node", node->node->name}, {"shard", shard->name}};
  if (error) one["error"] = {{"code", std::string(name_of(error->code))}, {"message", error->message}};
  return one;
}

CompactionRun::CompactionRun(const ClusterView& view, std::chrono::milliseconds patience, bool only_estimates)
    : view_(view), patience_(patience), query_{.run = random_number(), .only_estimates = only_estimates} {
  if (!only_estimates) query_.compression = view.topology->compression;
}

Result<void> CompactionRun::choose_copies(const std::string& shard_name, const std::string& node_name) {
  if (auto known = check_named("shard", view_.topology->shards, shard_name); !known) return known;
  if (auto known = check_named("node", view_.topology->nodes, node_name); !known) return known;
  bool has_volatile = false;
  for (const Answer& node : view_.answers) {
    if (!node_name.empty() && node.node->name != node_name) continue;
    for (const ShardInfo& shard : view_.topology->shards) {
      if (!is_member(shard, node.node->id) || (!shard_name.empty() && shard.name != shard_name)) continue;
      has_volatile = has_volatile || shard.store == StoreKind::memory;
      if (shard.store == StoreKind::memory) continue;
      copies_.push_back({&shard, &node});
      // The total of the progress line includes the copies that wait for their turn.
      if (const MemberStatus* member = view_.member(node.node->id, shard.id))
        copies_.back().progress.bytes_after = member->usage.live_bytes;
      if (!node.status)
        copies_.back().error = {Errc::unavailable, "the node is unreachable: " + node.status.error().message};
    }
  }
  if (!copies_.empty()) return {};
  if (has_volatile) return Error{Errc::bad_request, "a volatile shard has no file to compact"};
  return Error{Errc::bad_request, "node " + node_name + " has no copy of " +
                                      (shard_name.empty() ? "any shard" : "shard " + shard_name)};
}

/// The first unfinished copy of each node.
std::vector<CompactedCopy*> CompactionRun::active_copies() {
  std::vector<CompactedCopy*> active;
  std::set<const Answer*> busy;
  for (CompactedCopy& copy : copies_) {
    if (!copy.is_over() && busy.insert(copy.node).second) active.push_back(&copy);
  }
  return active;
}

Result<void> CompactionRun::run(Observer& client) {
  const std::string query = encode(query_);
  ProgressMeter meter("Compacting", ProgressMeter::Unit::bytes);
  const Wait wait(Wait::kSilent);
  for (auto active = active_copies(); !active.empty(); active = active_copies()) {
    std::vector<MaintenanceCall> calls;
    calls.reserve(active.size());
    for (CompactedCopy* copy : active) {
      calls.push_back(
          {copy->node->node->rpc, {copy->shard->id, rpc::Service::compact, query}, ReadMode::replica});
      if (!copy->answered_at) copy->answered_at = std::chrono::steady_clock::now();
    }
    const auto answers = client.maintain(std::move(calls));
    for (std::size_t i = 0; i < active.size(); ++i) {
      if (auto taken = take(answers[i], *active[i]); !taken) return taken;
    }
    if (!query_.only_estimates) show_progress(meter);
    if (std::ranges::none_of(active, &CompactedCopy::is_over)) wait.pause(kCompactPollInterval);
  }
  return {};
}

Result<void> CompactionRun::take(const Result<std::string>& reply, CompactedCopy& copy) const {
  const auto now = std::chrono::steady_clock::now();
  const auto answer = reply ? compact::decode_answer(*reply) : reply.error();
  if (answer) {
    copy.progress = *answer;
    copy.answered_at = now;
    return {};
  }
  const Error& error = answer.error();
  if (error.code == Errc::forbidden || error.code == Errc::unauthenticated) return error;
  const bool may_pass = error.code == Errc::unavailable || error.code == Errc::overloaded;
  if (!may_pass || now - copy.answered_at.value_or(now) >= patience_) copy.error = error;
  return {};
}

void CompactionRun::show_progress(ProgressMeter& meter) const {
  std::uint64_t total = 0;
  std::uint64_t written = 0;
  for (const CompactedCopy& copy : copies_) {
    if (copy.error) continue;
    total += copy.progress.bytes_after;
    written += copy.progress.bytes_written;
  }
  meter.set_total(total);
  meter.set_done(written);
}

bool CompactionRun::has_failures() const {
  return std::ranges::any_of(copies_, [](const CompactedCopy& copy) { return copy.error.has_value(); });
}

}  // namespace dkv::cli
