#include "actors/member/election_timer.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

namespace dkv {

namespace {
Duration::rep rank_in(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) - nodes.begin();
}

/// The order of the in-sync set, with the stand-ins last.
Duration::rep takeover_rank(const ShardInfo& shard, NodeId node) {
  const auto key = [&](NodeId one) {
    return std::pair(is_stand_in(shard, one), rank_in(shard.in_sync, one));
  };
  return std::ranges::count_if(shard.in_sync, [&](NodeId other) { return key(other) < key(node); });
}
}  // namespace

TimePoint ElectionTimer::begin_at(Position head, bool is_successor) const {
  if (!view_.is_registered_primary()) return kNever;
  const ShardInfo& shard = *view_.shard;
  const bool is_new_shard = shard.epoch == Epoch{};
  const bool has_lost_data = !is_new_shard && (view_.is_volatile() || head == Position{});
  if (!view_.has_registered_folder() && (!shard.folders.empty() || has_lost_data)) return kNever;
  TimePoint at = silent_since_;
  if (!shard.in_sync.empty() && !is_successor && view_.rules.let_go_first)
    at = std::max(at, std::min(takeovers_end_at(), view_.started_at + crash_loop_delay_));
  // After a reboot the shard's time is an estimate, and another member may know it exactly.
  if (!clock_.is_known() && !is_new_shard && !shard.replicas.empty())
    at = std::max(at, view_.connected_since + view_.timing.lease);
  return at;
}

TimePoint ElectionTimer::begin_empty_at() const {
  if (!view_.is_volatile() || view_.isolated) return kNever;
  if (!view_.is_registered_primary() || view_.has_registered_folder()) return kNever;
  return view_.shard->in_sync.empty() ? view_.connected_since : takeovers_end_at();
}

TimePoint ElectionTimer::take_over_at() const {
  if (view_.isolated || view_.is_registered_primary()) return kNever;
  if (!view_.is_eligible() && view_.rules.in_sync_only) return kNever;
  // When a partition heals, the primary needs time to be heard again.
  const TimePoint reconnected = view_.connected_since + view_.timing.reconnect_time();
  // G7: each replica knows only its own fitness, so the less fit wait longer.
  const Fitness fitness = view_.health->is_damaged() ? Fitness::damaged : view_.fitness;
  const Duration reluctance = static_cast<int>(fitness) * view_.timing.grace / 5;
  return std::max(silent_since_ + view_.timing.grace, reconnected) + reluctance +
         stagger(takeover_rank(*view_.shard, view_.self.node));
}

TimePoint ElectionTimer::recover_at(Position head) const {
  if (view_.isolated || view_.is_volatile() || !view_.rules.vouched_first) return kNever;
  if (!view_.shard->folders.empty() || head == Position{}) return kNever;
  // The grace period lets the registered primary go first.
  return std::max(silent_since_, view_.connected_since) + view_.timing.grace +
         stagger(rank_in(view_.shard->replicas, view_.self.node));
}

TimePoint ElectionTimer::takeovers_end_at() const {
  return std::max(silent_since_, view_.connected_since) + 2 * view_.timing.grace +
         stagger(std::ssize(view_.shard->in_sync));
}

}  // namespace dkv
