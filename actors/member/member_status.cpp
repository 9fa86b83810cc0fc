#include "actors/member/member_status.hpp"

#include <string>

#include "actors/runtime/disk_faults.hpp"
#include "messages/compat.hpp"
#include "messages/explanation.hpp"
#include "messages/text/list_text.hpp"

namespace dkv {

namespace {
/// Damage that is in doubt is not shown, because the advice for it may be a salvage.
void explain_health(const MemberCore& core, TimePoint now, MemberStatus& status) {
  const std::string problem = core.view.health->faults().problem();
  const bool is_in_doubt = core.view.health->is_in_doubt();
  if (core.is_unreadable())
    compat::set_state(status, is_in_doubt ? compat::State::failed : compat::State::damaged);
  if (is_in_doubt) {
    set_problem(status, {problem});
    status.ready = status.ready && status.primary;
    return;
  }
  add_problem(status, {problem});
  core.repair.explain(core.has_successor(now), now, status);
}

/// Older clients read one sentence, which also has the clauses about the replicas.
void join_problem_parts(MemberStatus& status) {
  for (const SickReplica& replica : status.problem_parts->replicas)
    join_to(status.problem, "; ", replica.text);
}
}  // namespace

MemberStatus member_status(const MemberCore& core, const OperatorCommands& commands, const StatusQuery& query,
                           TimePoint now) {
  MemberStatus status;
  if (core.primary) {
    status = core.primary->status(now);
    if (core.is_leading()) core.in_sync->policy().explain(now, status);
  } else if (core.replica) {
    status = core.replica->status(now);
    core.election.explain(*core.replica, status);
    // Ready means that it could take over, so that a rolling restart may go on to the next node.
    if (status.ready && !core.view.is_eligible()) {
      status.ready = false;
      status.state = "joining";
    }
  } else {
    status.shard = core.view.self.shard;
    compat::set_state(status, compat::State::starting);
    if (core.view.shard == nullptr) set_problem(status, {"waiting for a majority of the cluster's keepers"});
  }
  explain_health(core, now, status);
  join_problem_parts(status);
  const ShardMeasures& measures = *core.options.copy.measures;
  status.scrubbed_ms = measures.scrubbed_ms.value();
  status.transactions.commits = measures.transaction_commits.value();
  status.transactions.restarts = measures.transaction_restarts.value();
  status.key_leases = {measures.leases.value(), measures.attached_keys.value(),
                       measures.leases_expired.value()};
  if (query.with_usage && core.role() != nullptr)
    status.usage = core.copy().records().usage(core.view.topology->slots, status.shard);
  if (core.store != nullptr && core.store->space() != nullptr) {
    status.usage.live_bytes = measures.live_bytes.value();
    status.usage.allocated_bytes = measures.allocated_bytes.value();
    status.usage.log_bytes = measures.log_bytes.value();
    status.usage.is_compacting = measures.compacting.value() != 0;
  }
  if (core.stop.is_active()) {
    status.ready = false;
    status.state = "stopping";
    if (commands.has_stopped(now)) compat::set_state(status, compat::State::stopped);
  }
  return status;
}

}  // namespace dkv
