#include "actors/member/planned_stop.hpp"

#include <utility>

namespace dkv {

namespace {
// Nodes that are stopped together get their signals within this time. They hand nothing over.
constexpr Duration kSignalSpread = 100ms;
// A replica that is still in sync after this has a primary that is down or stopping too.
constexpr Duration kDropTimeout = 500ms;
// A handover that takes longer is no faster than a failover.
constexpr Duration kStopHandoverTimeout = 1500ms;
}  // namespace

void PlannedStop::begin(TimePoint now) {
  is_active_ = true;
  began_at_ = now;
  follows_until_ = now + kDropTimeout;
}

TimePoint PlannedStop::probe_at() const { return began_at_ + kSignalSpread; }

TimePoint PlannedStop::handover_deadline() const { return began_at_ + kStopHandoverTimeout; }

std::optional<NodeId> PlannedStop::live_successor(const InSyncSet& in_sync, TimePoint now) const {
  const auto live = in_sync.best_successor(now, [&](NodeId node) {
    return in_sync.grant_ends_at(node) >= probe_at() + view_.timing.lease || !view_.rules.live_heir;
  });
  if (!live || now >= probe_at() + view_.timing.reconnect_time()) return live;
  const auto is_fitter = [&](NodeId node) {
    return in_sync.policy().fitness_of(node, now) < in_sync.policy().fitness_of(*live, now);
  };
  return in_sync.best_successor(now, is_fitter) ? std::nullopt : live;
}

void PlannedStop::on_heartbeat(TimePoint now) {
  if (std::exchange(awaits_successor_, false)) follows_until_ = now + kDropTimeout;
}

}  // namespace dkv
