#include "actors/primary/primary_status.hpp"

#include "actors/execution/lease_operations.hpp"
#include "messages/compat.hpp"
#include "messages/explanation.hpp"

namespace dkv {

namespace {
const char* phase_name(Authority::Phase phase) {
  switch (phase) {
    case Authority::Phase::starting:
      return "starting";
    case Authority::Phase::serving:
      return "serving";
    case Authority::Phase::failed:
      return "failed";
    case Authority::Phase::deposed:
      return "stepping_down";
  }
  return "";
}

/// Marks a serving primary as ready, or says why it is not.
void report_availability(const PrimaryCore& core, MemberStatus& status) {
  const auto not_ready = [&](const char* state, const Explanation& problem) {
    status.state = state;
    if (status.problem.empty()) set_problem(status, problem);
  };
  if (core.authority.is_handing_over()) {
    return not_ready("handing_over",
                     {"handing over to a replica; requests are refused until the keepers confirm it"});
  }
  if (!status.leased) {
    return not_ready(
        "no_lease",
        {.what = "no lease from an in-sync replica; requests wait until it responds or is dropped",
         .advice = {{"If this lasts, check that a majority of the keepers is running"}}});
  }
  auto refusal = core.commits.backpressure();
  if (!refusal) refusal = core.state.copy.room().refusal();
  // A full shard stays ready: clients must reach it to read, and to delete.
  status.ready = !refusal || refusal->code != Errc::corrupt;
  if (refusal && (refusal->code == Errc::disk_full || refusal->code == Errc::corrupt)) {
    compat::set_state(status, compat::State::read_only);
    if (status.problem.empty()) set_problem(status, {refusal->message});
    return;
  }
  if (!core.state.lacks_copies()) return;
  compat::set_state(status, compat::State::too_few_copies);
  add_problem(status, {"writes are refused: " + describe_shortage(*core.state.topology, *core.state.shard)});
}
}  // namespace

MemberStatus primary_status(const PrimaryCore& core, const LogReaders& readers, const Migrator& migrator,
                            const Transactions& transactions, const std::string& remark, TimePoint now) {
  MemberStatus status;
  status.shard = core.state.self.shard;
  status.shard_name = core.state.shard->name;
  status.primary = true;
  status.is_volatile = core.state.shard->store == StoreKind::memory;
  status.leased = core.authority.may_reply(now);
  if (status.leased && core.authority.lease_until() != kNever)
    status.lease_ms = in_ms(core.authority.lease_until() - now);
  status.state = phase_name(core.authority.phase());
  for (const std::string* problem :
       {&core.authority.failure(), &readers.problem(), &core.commits.log_problem(),
        &core.state.copy.checkpoints().failures().last.message, &remark}) {
    if (status.problem.empty()) set_problem(status, {*problem});
  }
  if (core.authority.may_serve()) {
    report_availability(core, status);
    add_problem(status, migrator.problem(now));
    add_problem(status, {core.migration.problem()});
    add_problem(status, lease_memory_problem(core.state));
  }
  status.epoch = core.state.epoch;
  status.head = core.state.head.seq;
  status.durable = core.commits.durable().seq;
  status.commit = core.commits.commit();
  status.applied = core.state.copy.checkpoints().applied().seq;
  const MigrationDestination::Progress migrated = migrator.progress();
  status.copied_records = migrated.records;
  status.copied_bytes = migrated.bytes;
  compat::set_records_to_migrate(status, migrated.records_left);
  status.replicas = core.replicas.status(now);
  if (core.authority.may_serve()) status.transactions = transactions.status(now);
  return status;
}

}  // namespace dkv
