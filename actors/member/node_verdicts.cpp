#include "actors/member/node_verdicts.hpp"

#include <algorithm>

#include "actors/primary/store_time.hpp"

namespace dkv {

namespace {
// Above TCP's first retransmission, so that one lost packet drops no replica.
constexpr Duration kLeastStall = 250ms;
// By then the lease or the primary's patience decides.
constexpr Duration kLongestStall = 2s;
// Checkpoints follow the writes by seconds, and delay syncs.
constexpr Duration kLoadHalfLife = 2s;

constexpr unsigned kSlowSyncsForVerdict = 3;
// In stall limits: 1.5 s on a calm node.
constexpr int kSlowRunLength = 6;
// Slow syncs that are further apart are unrelated.
constexpr Duration kSlowRunGap = 10s;
// Long enough for every shard of the node to act.
constexpr Duration kSlowVerdictLifetime = 3s;
constexpr Duration kStallVerdictLifetime = 1s;
}  // namespace

void NodeVerdicts::note_load(std::uint64_t bytes, TimePoint now) {
  if (now - halved_at_.load() >= kLoadHalfLife) halve_load(now);
  if (bytes != 0) recent_bytes_ += bytes;
}

void NodeVerdicts::halve_load(TimePoint now) {
  const std::lock_guard lock(mutex_);
  const auto halvings = std::min<Duration::rep>((now - halved_at_.load()) / kLoadHalfLife, 62);
  if (halvings <= 0) return;  // another thread has just done it
  const std::uint64_t bytes = recent_bytes_;
  recent_bytes_ -= bytes - (bytes >> halvings);
  recent_peak_ = recent_peak_.load() / (Duration::rep{1} << halvings);
  halved_at_ = now;
}

void NodeVerdicts::note_usual(Duration time) {
  if (time <= recent_peak_.load()) return;
  const std::lock_guard lock(mutex_);
  recent_peak_ = std::max(recent_peak_.load(), time);
}

Duration NodeVerdicts::stall_limit() const {
  const Duration usual = std::max(kLeastStall, 4 * recent_peak_.load());
  return std::min(usual + time_to_store(recent_bytes_), kLongestStall);
}

void NodeVerdicts::note_fast(NodeId node) {
  if (!has_slow_syncs_) return;
  const std::lock_guard lock(mutex_);
  if (const auto found = nodes_.find(node); found != nodes_.end()) found->second.slow_syncs = 0;
  has_slow_syncs_ = std::ranges::any_of(nodes_, [](const auto& one) { return one.second.slow_syncs != 0; });
}

void NodeVerdicts::note_slow(NodeId node, Duration lag, TimePoint now) {
  const std::lock_guard lock(mutex_);
  has_slow_syncs_ = true;
  Node& known = nodes_[node];
  if (now - known.last_slow_at > kSlowRunGap) known.slow_syncs = 0;
  // One pause delays a sync in every shard, and counts once.
  if (known.slow_syncs != 0 && now - lag / 2 < known.last_slow_at) return;
  if (known.slow_syncs++ == 0) known.first_slow_at = now - lag;
  known.last_slow_at = now;
  if (known.slow_syncs >= kSlowSyncsForVerdict && now - known.first_slow_at >= kSlowRunLength * stall_limit())
    known.slow_until = verdict_until(now + kSlowVerdictLifetime);
}

void NodeVerdicts::note_stall(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].stalled_until = verdict_until(now + kStallVerdictLifetime);
}

void NodeVerdicts::end_stall(NodeId node) {
  const std::lock_guard lock(mutex_);
  nodes_[node].stalled_until = {};
}

TimePoint NodeVerdicts::verdict_until(TimePoint end) {
  verdicts_end_at_ = std::max(verdicts_end_at_.load(), end);
  return end;
}

bool NodeVerdicts::is_slow(NodeId node, TimePoint now) const {
  if (!may_hold_verdict(now)) return false;
  const std::lock_guard lock(mutex_);
  const auto found = nodes_.find(node);
  return found != nodes_.end() && now < found->second.slow_until;
}

bool NodeVerdicts::is_stalled(NodeId node, TimePoint now) const {
  if (!may_hold_verdict(now)) return false;
  const std::lock_guard lock(mutex_);
  const auto found = nodes_.find(node);
  return found != nodes_.end() && now < found->second.stalled_until;
}

void NodeVerdicts::note_space(std::uint64_t disk_bytes, std::uint64_t free_bytes) {
  const std::lock_guard lock(mutex_);
  space_ = {disk_bytes, free_bytes};
}

NodeHealth NodeVerdicts::report(NodeId self, TimePoint now) const {
  const std::lock_guard lock(mutex_);
  NodeHealth health = space_;
  for (const auto& [node, known] : nodes_) {
    if (now < known.slow_until && health.verdicts.size() < kMaxNodeVerdicts)
      health.verdicts.push_back({node, node == self ? Ailment::slow_disk : Ailment::slow, 100});
  }
  return health;
}

Fitness NodeVerdicts::fitness(NodeId node, const NodeHealth* reported, TimePoint now) const {
  if (is_sick(node, now)) return Fitness::sick;
  if (reported == nullptr) return Fitness::doubtful;
  return std::ranges::count(reported->verdicts, node, &NodeVerdict::node) != 0 ? Fitness::sick
                                                                               : Fitness::sound;
}

}  // namespace dkv
