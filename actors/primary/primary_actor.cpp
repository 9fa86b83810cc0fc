#include "actors/primary/primary_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/migration/slot_cleaner.hpp"
#include "actors/primary/primary_status.hpp"
#include "actors/runtime/transfer_notice.hpp"
#include "topology/cut.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

PrimaryActor::PrimaryActor(Address self, Inheritance from, PrimaryOptions options, Epoch epoch,
                           std::vector<NodeId> counted, Effects& out, std::uint64_t name)
    : core_(self, from, std::move(options), std::move(counted)), remark_(std::move(from.remark)) {
  copy().measures().led.add();
  begin_epoch(epoch, name, *core_.state.shard, out);
}

// ---- life cycle

void PrimaryActor::begin_epoch(Epoch epoch, std::uint64_t name, const ShardInfo& shard, Effects& out) {
  // A log without room for the next event must know what it may delete.
  readers_.trim_log(copy().room().is_tight(), out);
  if (epoch <= core_.state.head.epoch) {
    return fail("the data folder has reached epoch " + std::to_string(core_.state.head.epoch.value) +
                    ", but the keepers assigned epoch " + std::to_string(epoch.value) +
                    "; the folder belongs to another cluster, or the keepers' folders are out of date",
                out);
  }
  const bool has_gained = shard.gained != Epoch{};
  const std::string gained =
      has_gained ? to_string(SlotsCame{shard.gained, shard.gained_from, shard.gained_upto}) : std::string();
  const Position after = core_.state.head;
  core_.commits.begin_epoch(epoch, gained, out);
  if (name == 0 || !core_.options.names_epochs || shard.store == StoreKind::memory) return;
  EpochList epochs = copy().reserved().epochs();
  const Topology& topology = *core_.state.topology;
  // enter() precedes the topology that has the migration.
  const Epoch last_move = epoch == shard.gained ? epoch : last_move_of(topology, shard.id).gained;
  const bool is_cut = was_cut_since(topology, shard, after.epoch);
  const bool has_other_moves = has_forgotten_migration(copy(), topology, shard.id) ||
                               (is_cut && !has_same_moves(topology, shard.id, after, epochs));
  epochs.add({epoch, name, after, is_cut, last_move, has_other_moves});
  const std::string list = epochs.encode();
  core_.commits.append({EventType::put, kEpochsKey, list}, out);
}

void PrimaryActor::enter(const ShardInfo& shard, Effects& out) {
  if (!core_.authority.may_replicate() || !core_.options.moves.new_epoch) return;
  core_.commits.seal(out);
  begin_epoch(shard.epoch, shard.change, shard, out);
}

void PrimaryActor::recover_transactions(TimePoint now, Effects& out) {
  if (const auto recovered = requests_.transactions().recover(now, out); !recovered)
    fail("cannot tell which keys are locked by transactions: " + recovered.error().message, out);
}

void PrimaryActor::set_leaving(bool is_leaving) {
  if (is_leaving && core_.authority.may_park())
    requests_.admission().wake(WaitReason::change, 0, UINT64_MAX, [](const ShardCall&) { return true; });
  core_.authority.set_leaving(is_leaving);
}

void PrimaryActor::step_down(const std::string& reason, Effects& out) {
  abandon_pending(reason, out);
  core_.authority.depose();
}

void PrimaryActor::fail(const std::string& problem, Effects& out) {
  if (has_failed()) return;
  core_.authority.fail(problem);
  if (!copy().health().is_damaged())  // otherwise the member reports it, and no restart is needed
    core_.state.log(LogLevel::error, "the primary has stopped: " + problem, out);
  abandon_pending("the shard's primary has stopped: " + problem, out);
}

void PrimaryActor::abandon_pending(const std::string& reason, Effects& out) {
  requests_.transactions().abandon(reason, out);
  requests_.admission().refuse_blocking(reason, out);
  readers_.abandon(reason, out);
  requests_.admission().refuse_all(reason, out);
  readers_.refuse_pulls(out);
  core_.commits.abandon(reason, out);
}

// ---- messages

void PrimaryActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (core_.authority.may_serve()) copy().prefetcher().prefetch(requests);
}

void PrimaryActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  // Most messages are requests. They do not pay for the captures below.
  if (auto* request = std::get_if<ClientRequest>(&envelope.message))
    return requests_.submit(std::move(request->call), now, out);
  const Address& from = envelope.from;
  const Overloaded routes{
      [&](TopologyChanged& change) { on_topology(change, now, out); },
      [&](StatusQuery& query) {
        out.send(from, StatusReport{query.token, status(now)});
      },
      [&](QuotaChanged&) { requests_.on_quota_changed(now, out); },
      [&](PagesLoaded& pages) { requests_.on_pages_loaded(pages); },
      [&](Durable& synced) { core_.commits.on_durable(synced.last); },
      [&](RoundEnded&) { core_.commits.end_hold(); },
      [&](LogBlocked& blocked) { core_.commits.on_log_blocked(blocked.error); },
      [&](LogFailed& failure) { fail(failure.error.message, out); },
      [&](LogRead& read) { readers_.on_log_read(read, now, out); },
      [&](LogReadFailed& failure) { readers_.on_log_read_failed(failure, out); },
      [&](CheckpointWritten& written) { on_checkpoint(written, out); },
      [&](CheckpointFailed& failure) { on_checkpoint_failed(failure, now, out); },
      [&](peer::ReplicaAck& ack) { core_.replicas.on_ack(from.node, ack, published(), now); },
      [&](peer::ReplicaRoom& room) {
        core_.replicas.on_room_report(from.node, room.bytes, now);
        copy().room().disk().ledger().note_report(from.node, room.headroom, now);
      },
      [&](peer::PullRequest& request) { readers_.on_pull(from, request, out); },
      [&](peer::PullReply&) {
        if (is_transfer_notice(envelope)) core_.replicas.on_transfer(from.node, now);
      },
      [&](peer::SnapshotRequest& request) { readers_.on_snapshot(from, request, now, out); },
      [&](peer::ChangesRequest& request) { readers_.on_changes(from, request, now, out); },
      [&](peer::ChangesReply& reply) { readers_.backups().on_changes(reply, out); },
      [&](peer::SlotsRequest& request) {
        if (readers_.on_slots(from, request, now, out)) requests_.on_hold(out);
      },
      [&](peer::SlotsReply& reply) { writers_.on_slots(reply, now, out); },
      [&](peer::KeyLeaseNews& news) { writers_.on_lease_news(news, now); },
      [&](peer::TransactionStep& step) {
        if (core_.authority.may_serve())
          requests_.transactions().on_step(from.node, std::move(step), now, out);
      },
      [](auto&) {},  // for the member's other roles
  };
  std::visit(routes, envelope.message);
}

void PrimaryActor::on_topology(TopologyChanged& message, TimePoint now, Effects& out) {
  const TopologyPtr before = std::exchange(core_.state.topology, std::move(message.topology));
  core_.state.shard = core_.state.topology->find_shard(core_.state.self.shard);
  DKV_ASSERT(core_.state.shard != nullptr);
  if (core_.authority.may_serve()) core_.quotas.on_topology(now);
  requests_.admission().wake(WaitReason::quota, 0);
  if (core_.state.topology->placement == 0) return;  // no slot has ever moved
  writers_.on_topology(*before);
  core_.migration.on_topology(*before, out);
  if (core_.authority.may_serve()) recover_transactions(now, out);
  if (core_.migration.is_hold_settled()) requests_.release_hold(now, out);
}

void PrimaryActor::on_checkpoint(CheckpointWritten& message, Effects& out) {
  copy().handle(message, out);
  readers_.backups().on_checkpoint(message.applied.seq);
  readers_.trim_log(copy().room().is_low(), out);
}

void PrimaryActor::on_checkpoint_failed(CheckpointFailed& message, TimePoint now, Effects& out) {
  copy().handle(message, now);
  if (copy().checkpoints().failures().is_fatal())
    return fail(copy().checkpoints().failures().last.message, out);
  if (copy().room().is_full()) readers_.trim_log(true, out);
}

// ---- the end of a turn

void PrimaryActor::on_turn_end(TimePoint now, Effects& out) {
  const Authority& authority = core_.authority;
  if (authority.may_serve()) requests_.transactions().tick(authority.is_handing_over(), now, out);
  writers_.end_leases(now, out);
  requests_.resume(now, out);
  writers_.write(now, out);
  if (!core_.options.moves.no_timeout && is_hold_overdue(now)) requests_.release_hold(now, out);
  if (authority.may_replicate()) commit(now, out);
  if (authority.may_serve() && (core_.commits.has_messages() || !readers_.is_idle())) {
    core_.commits.send_committed(Topic::transaction, authority.may_reply(now), now, out);
    core_.commits.send_committed(Topic::key_lease, authority.may_reply(now), now, out);
    readers_.feed(requests_.is_overloaded(), now, out);
  }
  if (authority.may_replicate()) heartbeats_.tick(now, out);
  requests_.send_replies(now, out);
  checkpoint_and_trim(now, out);
}

void PrimaryActor::commit(TimePoint now, Effects& out) {
  CommitQueue& commits = core_.commits;
  const Seq limit = readers_.is_idle() ? Seq{UINT64_MAX} : readers_.prepare_commit(now, out);
  if (!core_.authority.may_hold_frame()) commits.end_hold();
  if (commits.has_frames()) commits.set_awaited(replica_waits_.tick(commits.durable().seq, now));
  commits.advance(core_.replicas.replicated(), limit, now, out);
  if (core_.authority.may_serve() || commits.commit() < core_.state.epoch_start) return;
  core_.authority.serve();  // R6
  core_.quotas.on_topology(now);
  recover_transactions(now, out);
}

void PrimaryActor::checkpoint_and_trim(TimePoint now, Effects& out) {
  if (core_.authority.phase() == Authority::Phase::deposed) return copy().store().end_batch();
  const bool was_frozen = copy().checkpoints().is_frozen();
  copy().room().disk().set_uncommitted(core_.commits.in_flight_bytes());
  copy().room().note_low_replicas(core_.replicas.low_replicas());
  copy().end_turn(core_.commits.commit(), now, out);
  readers_.hold_log(now);
  if (!core_.authority.may_replicate()) return;
  // A checkpoint must end where a frame ends.
  if (!was_frozen && copy().checkpoints().is_frozen()) core_.commits.flush(now, out);
  if (core_.authority.may_serve() && copy().settle_if_idle(now, out))
    readers_.trim_log(copy().room().is_low(), out, true);
  if (copy().room().take_trim_due(now)) readers_.trim_log(true, out);
}

TimePoint PrimaryActor::wake_at() const {
  TimePoint wake = std::min(core_.state.copy.wake_at(), core_.replies.wake_at());
  if (core_.authority.may_replicate())
    wake = std::min({wake, heartbeats_.wake_at(), core_.commits.wake_at()});
  if (!core_.authority.may_serve()) return wake;
  if (!readers_.is_idle()) wake = std::min(wake, readers_.wake_at(requests_.is_overloaded()));
  return std::min({wake, requests_.wake_at(), writers_.wake_at()});
}

// ---- status

bool PrimaryActor::waits_for_own_log() const {
  return core_.commits.durable() < core_.state.head &&
         core_.synced_everywhere() == core_.commits.durable().seq;
}

bool PrimaryActor::waits_for(NodeId node) const {
  return durable_on(node) < core_.commits.durable().seq && durable_on(node) == core_.synced_everywhere();
}

MemberStatus PrimaryActor::status(TimePoint now) const {
  return primary_status(core_, readers_, writers_.migrator(), requests_.transactions(), remark_, now);
}

}  // namespace dkv
