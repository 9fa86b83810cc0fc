#include "actors/replica/aligner.hpp"

#include "actors/migration/slot_cleaner.hpp"
#include "topology/cut.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

namespace {
// A divergence rarely ends without a change of the topology.
constexpr Duration kDivergedRetry = 1s;

/// Whether migrations that the register knows explain the copy's records of other shards' slots: the copy has
/// finished the same one last, or one to its shard is under way.
bool are_foreign_records_explained(const Topology& topology, ShardId shard, Position head,
                                   const EpochList& epochs) {
  if (epochs.empty() || !has_same_moves(topology, shard, head, epochs)) return false;
  if (epochs.last_move() != Epoch{}) return true;
  for (std::size_t slot = 0; topology.placement != 0 && slot < kSlotCount; ++slot) {
    if (topology.goal[slot] == shard && topology.slots[slot] != shard) return true;
  }
  return false;
}
}  // namespace

void Aligner::on_mismatch(peer::PullReply message, TimePoint now, Effects& out) {
  const bool is_comparable =
      core_.holds_data() && !message.epochs.empty() && core_.state.options.rules.need_proof;
  if (message.outcome == peer::PullOutcome::too_old && !is_comparable) {
    if (core_.holds_data() && core_.puller.from() != core_.log.head())
      return core_.puller.want();  // the request was outdated
    return replace_copy(core_.named_epochs().empty() ? Proof::unnamed : Proof::missing, now, out);
  }
  // Only the primary's list of epochs tells whether its own began with a cut. Its log may not have that yet.
  const bool lacks_own_epoch = !message.epochs.empty() && message.epochs.back().epoch < message.epoch;
  if (lacks_own_epoch) return core_.puller.want();
  is_too_old_ = message.outcome == peer::PullOutcome::too_old;
  find_common(std::move(message.epochs), out);
}

void Aligner::find_common(std::vector<EpochRange> theirs, Effects& out) {
  core_.state.phase = ReplicaPhase::cutting;
  core_.upstream.aligned_epoch = Epoch{};
  core_.stash.clear();
  primary_epochs_ = std::move(theirs);
  out.send(core_.state.log_address(), ReadEpochs{core_.state.next_request++});
}

std::vector<EpochRange> Aligner::history(std::vector<EpochRange> log) const {
  return log.empty() ? log : core_.named_epochs().history_with(std::move(log));
}

/// R5: truncates at the first difference, but never below the commit position.
void Aligner::on_local_epochs(const LogEpochs& message, TimePoint now, Effects& out) {
  if (core_.state.phase != ReplicaPhase::cutting) return;
  const auto [common, lacks_committed, proof] =
      find_parting(history(message.epochs), core_.log.commit(), std::exchange(primary_epochs_, {}));
  if ((common ? is_too_old_ && common == core_.log.head() : !lacks_committed) ||
      (lacks_committed && !core_.state.options.rules.keep_committed))
    return replace_copy(proof, now, out);
  if (lacks_committed) {
    // Only the topology shows whether the primary's epoch began without this folder, and it may arrive after
    // the primary's frames. The replica answers no reads until then.
    if (core_.state.shard().epoch < core_.upstream.highest_epoch) return ask_again_later(now);
    // An unfinished snapshot has acknowledged nothing and cannot contest, so it starts again.
    if (core_.is_commit_binding() && !core_.state.snapshot.store_is_partial()) return diverge(now, out);
    core_.state.is_foreign = true;
    const bool is_in_log = common && common->seq >= message.epochs.front().first;
    // N9: a migration of the primary's history may also have deleted records that both had.
    const bool is_tail_enough =
        is_in_log && (has_registered_moves() || !core_.state.options.rules.keep_whole);
    if (!may_discard({is_tail_enough ? common : std::nullopt, core_.log.head()}, Proof::missing, now)) return;
    core_.state.log(LogLevel::warning,
                    "discarding its history up to " + to_string(core_.log.head()) +
                        ": it was not in sync when another replica became primary, by force or "
                        "because no in-sync replica was left",
                    out);
    return snapshots_.begin("the primary has a different history", now, out);
  }
  if (may_discard({common, core_.log.head()}, proof, now))
    out.send(core_.state.log_address(), CutLog{*common});
}

void Aligner::on_read_failed() {
  if (core_.state.phase != ReplicaPhase::cutting) return;
  core_.state.phase = ReplicaPhase::following;
  core_.puller.want();
}

void Aligner::replace_copy(Proof proof, TimePoint now, Effects& out) {
  if (!may_discard({std::nullopt, core_.log.head()}, proof, now)) return;
  const char* why = proof == Proof::missing ? "the primary's log does not continue this copy's history after "
                                            : "the primary's log no longer holds the events after ";
  snapshots_.begin(why + to_string(core_.log.head()), now, out);
}

/// N2 and R29. If not, the logs are compared again later.
bool Aligner::may_discard(const AbandonedWrites::Range& range, Proof proof, TimePoint now) {
  const auto loses = abandoned_.would_lose(range, proof, core_.upstream.highest_epoch);
  if (loses == Truth::no) return true;
  const bool is_precaution =
      loses == Truth::unknown || (range.part != AbandonedWrites::Part::all &&
                                  are_foreign_records_explained(*core_.state.topology, core_.state.self.shard,
                                                                range.head, core_.log.epochs()));
  if (loses && abandoned_.begin(range, is_precaution, now)) {
    core_.state.phase = ReplicaPhase::cutting;
    core_.upstream.aligned_epoch = Epoch{};
  } else {
    ask_again_later(now);
  }
  return false;
}

void Aligner::on_set_aside(const WritesSetAside& message, TimePoint now) {
  abandoned_.handle(message, now);
  resume_after_set_aside(now);
}

void Aligner::end_turn(TimePoint now, Effects& out) {
  awaits_set_aside_ = awaits_set_aside_ && now < abandoned_.retry_at();
  if (abandoned_.is_active()) {
    abandoned_.end_turn(now, out);
    resume_after_set_aside(now);
  }
}

void Aligner::resume_after_set_aside(TimePoint now) {
  if (abandoned_.is_active() || core_.state.phase != ReplicaPhase::cutting) return;
  ask_again_later(now);
  core_.puller.schedule(now);
}

void Aligner::diverge(TimePoint now, Effects& out) {
  core_.state.is_foreign = false;     // an older topology may have left its folder out. It must contest now
  if (core_.state.problem.empty()) {  // log it only once
    core_.state.problem =
        "this replica's history, up to " + to_string(core_.log.head()) +
        ", is not in the primary's log: a data folder was rolled back or emptied. Keep this one, because it "
        "may hold the only copy of some writes";
    core_.state.log(LogLevel::error, core_.state.problem, out);
  }
  ask_again_later(now);
}

void Aligner::ask_again_later(TimePoint now) {
  core_.state.phase = ReplicaPhase::diverged;
  core_.upstream.aligned_epoch = Epoch{};
  core_.puller.schedule(now + kDivergedRetry);
  core_.puller.want();
}

bool Aligner::has_registered_moves() const {
  return has_same_moves(*core_.state.topology, core_.state.self.shard, core_.log.head(), core_.log.epochs());
}

bool Aligner::prepare_to_lead(TimePoint now) {
  const Topology& topology = *core_.state.topology;
  const EpochList epochs = core_.log.epochs();
  // Migrations from before format 9 are on no list, so only a cut tells that the register may lack them.
  Truth has_other_moves = epochs.empty() || topology.is_rebuilt
                              ? was_leader_cut(topology, core_.state.shard(), core_.log.head().epoch)
                              : Truth::no;
  if (!has_registered_moves()) has_other_moves = Truth::yes;
  if (has_other_moves == Truth::no) return true;
  const bool has_foreign_tail = core_.log.has_foreign_tail();
  if (!has_foreign_tail && !may_hold_foreign_records(core_.state.copy, topology, core_.state.self.shard))
    return true;
  using Part = AbandonedWrites::Part;
  const Part part = has_foreign_tail ? Part::foreign_and_unapplied : Part::foreign;
  const Proof proof = has_other_moves == Truth::yes ? Proof::missing : Proof::unknown;
  if (may_discard({std::nullopt, core_.log.head(), part}, proof, now)) return true;
  awaits_set_aside_ = !abandoned_.is_active();
  return false;
}

}  // namespace dkv
