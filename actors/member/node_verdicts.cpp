#include "actors/member/node_verdicts.hpp"

#include <algorithm>

namespace dkv {

namespace {
// Above TCP's first retransmission, so that one lost packet drops no replica.
constexpr Duration kLeastStall = 250ms;
// By then the lease or the primary's patience decides.
constexpr Duration kLongestStall = 2s;
// Checkpoints follow the writes by seconds, and delay syncs.
constexpr Duration kLoadHalfLife = 2s;
constexpr Duration kTimePerByte = 100ns;

constexpr unsigned kSlowSyncsForVerdict = 3;
// In stall limits: 1.5 s on a calm node.
constexpr int kSlowRunLength = 6;
// Slow syncs that are further apart are unrelated.
constexpr Duration kSlowRunGap = 10s;
// Long enough for every shard of the node to act.
constexpr Duration kSlowVerdictLifetime = 3s;
constexpr Duration kStallVerdictLifetime = 1s;
}  // namespace

Duration NodeVerdicts::time_for(std::uint64_t bytes) {
  return static_cast<Duration::rep>(bytes) * kTimePerByte;
}

void NodeVerdicts::note_load(std::uint64_t bytes, TimePoint now) {
  if (now - halved_at_ >= kLoadHalfLife) {
    const auto halvings = std::min<Duration::rep>((now - halved_at_) / kLoadHalfLife, 62);
    recent_bytes_ >>= halvings;
    recent_peak_ /= Duration::rep{1} << halvings;
    halved_at_ = now;
  }
  recent_bytes_ += bytes;
}

void NodeVerdicts::note_usual(Duration time) { recent_peak_ = std::max(recent_peak_, time); }

Duration NodeVerdicts::stall_limit() const {
  return std::min(std::max(kLeastStall, 4 * recent_peak_) + time_for(recent_bytes_), kLongestStall);
}

void NodeVerdicts::note_fast(NodeId node) {
  if (const auto found = nodes_.find(node); found != nodes_.end()) found->second.slow_syncs = 0;
}

void NodeVerdicts::note_slow(NodeId node, Duration lag, TimePoint now) {
  Node& known = nodes_[node];
  if (now - known.last_slow_at > kSlowRunGap) known.slow_syncs = 0;
  // One pause delays a sync in every shard, and counts once.
  if (known.slow_syncs != 0 && now - lag / 2 < known.last_slow_at) return;
  if (known.slow_syncs++ == 0) known.first_slow_at = now - lag;
  known.last_slow_at = now;
  if (known.slow_syncs >= kSlowSyncsForVerdict && now - known.first_slow_at >= kSlowRunLength * stall_limit())
    known.slow_until = now + kSlowVerdictLifetime;
}

void NodeVerdicts::note_stall(NodeId node, TimePoint now) {
  nodes_[node].stalled_until = now + kStallVerdictLifetime;
}

bool NodeVerdicts::is_slow(NodeId node, TimePoint now) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && now < found->second.slow_until;
}

bool NodeVerdicts::is_stalled(NodeId node, TimePoint now) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && now < found->second.stalled_until;
}

}  // namespace dkv
