#include "actors/replica/replica_status.hpp"

#include <algorithm>
#include <utility>

#include "messages/compat.hpp"
#include "messages/explanation.hpp"

namespace dkv {

namespace {
// The primary sends a heartbeat every 100 ms.
constexpr Duration kSilenceLimit = 1s;
// Under load, even a replica that has caught up is always some events behind.
constexpr std::uint64_t kCaughtUpLag = 100'000;

bool is_upstream_silent(const Upstream& upstream, TimePoint now) {
  return upstream.heard_at && now - *upstream.heard_at >= kSilenceLimit;
}

std::uint64_t replica_lag(const ReplicaCore& core) {
  return core.upstream.head.value - std::min(core.upstream.head, core.log.head().seq).value;
}

bool is_caught_up(const ReplicaCore& core, TimePoint now) {
  return core.state.is_following() && !core.state.snapshot.active() && core.log.problem().empty() &&
         !core.space.is_log_paused() && core.upstream.is_aligned() && core.upstream.was_reached &&
         !is_upstream_silent(core.upstream, now) && replica_lag(core) < kCaughtUpLag;
}
}  // namespace

MemberStatus replica_status(const ReplicaCore& core, const LogFollower& follower, const Aligner& aligner,
                            const RecoveryProgress& recovery, TimePoint now) {
  MemberStatus status;
  status.shard = core.state.self.shard;
  if (core.state.topology) status.shard_name = core.state.shard().name;
  status.ready = is_caught_up(core, now);
  status.problem_parts = CopyProblem{
      .cannot_set_aside = core.state.phase == ReplicaPhase::diverged && !aligner.problem().what.empty(),
      .hears_no_primary =
          core.state.is_following() && (!core.upstream.heard_at || is_upstream_silent(core.upstream, now))};
  set_problem(status,
              {!core.state.problem.empty()   ? core.state.problem
               : !core.log.problem().empty() ? core.log.problem()
                                             : core.state.copy.checkpoints().failures().last.message});
  switch (core.state.phase) {
    case ReplicaPhase::waiting:
      compat::set_state(status, compat::State::starting);
      break;
    case ReplicaPhase::opening:
      compat::set_state(status, compat::State::recovering);
      if (status.problem.empty()) set_problem(status, {recovery.text()});
      break;
    case ReplicaPhase::following:
      status.state = status.ready ? "following" : compat::kCatchingUp;
      break;
    case ReplicaPhase::resetting:
      break;
    case ReplicaPhase::cutting:
      status.state = "aligning";
      break;
    case ReplicaPhase::diverged:
      status.state = "diverged";
      if (!aligner.problem().what.empty()) set_problem(status, aligner.problem());
      break;
    case ReplicaPhase::failed:
      compat::set_state(status, compat::State::failed);
      break;
  }
  if ((core.state.is_following() && core.state.snapshot.active()) ||
      core.state.phase == ReplicaPhase::resetting) {
    compat::set_state(status, compat::State::copying);
    status.copied_records = core.state.snapshot.progress().records;
    status.copied_bytes = core.state.snapshot.progress().bytes;
    if (!core.state.snapshot.problem().empty()) set_problem(status, {core.state.snapshot.problem()});
  }
  if (auto paused = core.space.problem(now); core.state.is_following() && !paused.what.empty())
    set_problem(status, std::move(paused));
  if (core.state.is_following() && is_upstream_silent(core.upstream, now)) {
    status.state = "primary_silent";
    set_problem(status,
                {"no heartbeat from the primary for more than a second; check that its node is running"});
  }
  status.is_volatile = core.state.is_volatile();
  // While no history is chosen, the copy's own epoch shows an operator which one it has.
  const bool is_undecided =
      core.state.topology && core.state.shard().folders.empty() && !core.upstream.is_aligned();
  status.epoch =
      is_undecided && core.log.head() != Position{} ? core.log.head().epoch : core.upstream.highest_epoch;
  status.head = core.log.head().seq;
  status.durable = core.log.durable().seq;
  status.commit = core.log.commit();
  status.applied = core.state.copy.checkpoints().applied().seq;
  status.lag_events = replica_lag(core);
  status.gaps_repaired = follower.gaps_repaired();
  if (!status.ready) status.fill_per_minute = core.pacer.items_per_minute();
  return status;
}

}  // namespace dkv
