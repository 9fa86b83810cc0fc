#include "actors/migration/migration_source.hpp"

#include <algorithm>
#include <utility>

#include "actors/migration/moving_slots.hpp"
#include "actors/reply.hpp"
#include "messages/limits.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {
// Keys examined for one chunk, including those of other slots: about a millisecond.
constexpr std::size_t kMaxKeysPerChunk = 5'000;
// The approximate size of an event, apart from its key and value.
constexpr std::size_t kEventBytes = 32;
// How long the log is retained for a silent destination. After that it may have to restart.
constexpr Duration kLogPinLifetime = 10s;
// How long clients wait for a destination before the source tries to resume.
constexpr Duration kMaxHold = 500ms;
// A chunk that cannot be read is not tried again sooner.
constexpr Duration kChunkPauseAfterError = 1s;
// The version of a forwarded delete. It hides the event from watches, and predates every topology.
constexpr Position kForwardedDelete{Epoch{1}, {}};

peer::SlotsReply slots_reply(const peer::SlotsRequest& request, peer::PullOutcome outcome) {
  auto reply = peer_reply<peer::SlotsReply>(request, outcome);
  reply.shard = request.taker;
  return reply;
}

PendingMessage::Request name_of_request(NodeId node, const peer::SlotsRequest& request) {
  return {{node, Role::member, request.taker}, request.process, request.request};
}

std::string finish_events(FramePacker& packer, const peer::SlotsReply& reply) {
  return *packer.finish(reply.shard, reply.at.epoch, reply.at, {});
}

void send_to_destination(NodeId node, peer::SlotsReply reply, Effects& out) {
  const Address to{node, Role::member, reply.shard};
  out.send(to, std::move(reply));
}
}  // namespace

// ---- requests from destinations

void MigrationSource::on_request(NodeId node, peer::SlotsRequest request, bool may_hold, TimePoint now,
                                 Effects& out) {
  const ShardId destination = request.taker;
  const std::uint64_t placement = state_.topology->placement;
  if (placement == 0 || request.placement != placement || destination == state_.self.shard ||
      count_slots_for(destination) == 0)
    return refuse(node, request, out);
  if (request.wanted == peer::SlotsWanted::records && now < retries_at_[destination])
    return refuse(node, request, out);
  // R25: an outcome or a decision that moves would confirm the writes of its batch that stay here.
  if (request.wanted == peer::SlotsWanted::rest && state_.lacks_copies()) return refuse(node, request, out);
  if (request.wanted == peer::SlotsWanted::rest && !hold_ && may_hold) begin_hold(destination, now, out);
  log_pins_[destination] = {request.from == Position{} ? state_.head.seq : request.from.seq, now};
  if (outbox_.has_answer_to(Topic::migration, name_of_request(node, request))) return;
  outbox_.cancel(Topic::migration, destination);
  Fetch& fetch = fetches_[destination];
  if (name_of_request(fetch.node, fetch.request) != name_of_request(node, request))
    fetch = {node, std::move(request)};
}

/// N9 recognizes a rolled-back replica by a log that ends before the hold. So even an idle shard must log an
/// event now. Its list of epochs is one that changes nothing, and that all nodes know.
void MigrationSource::begin_hold(ShardId destination, TimePoint now, Effects& out) {
  if (const EpochList& epochs = state_.copy.reserved().epochs(); !epochs.empty() && rules_.log_hold) {
    const std::string list = epochs.encode();
    journal_.append({EventType::put, kEpochsKey, list}, out);
  }
  hold_ = Hold{destination, state_.topology->placement, state_.shard->change, state_.head, now + kMaxHold};
}

void MigrationSource::refuse(NodeId node, const peer::SlotsRequest& request, Effects& out) {
  send_to_destination(node, slots_reply(request, peer::PullOutcome::refused), out);
}

void MigrationSource::tick(Position committed, TimePoint now, std::uint64_t& next_token, Effects& out) {
  if (is_idle()) return;
  committed = sendable(committed);
  std::erase_if(log_pins_, [&](const auto& pin) { return now - pin.second.renewed_at > kLogPinLifetime; });
  bool has_read = false;  // one chunk per turn, since clients wait meanwhile
  for (auto at = fetches_.begin(); at != fetches_.end();) {
    Fetch& fetch = at->second;
    if (fetch.request.wanted != peer::SlotsWanted::records) {
      start_log_read(fetch, committed, next_token, out);
    } else if (fetch.can_read_chunk() && !std::exchange(has_read, true)) {
      if (auto chunk = read_chunk(fetch.request, fetch.disk, now, out)) {
        post_chunk(fetch, std::move(*chunk));
        at = fetches_.erase(at);
        continue;
      }
    }
    ++at;
  }
}

Seq MigrationSource::log_needed_after() const {
  Seq least{UINT64_MAX};
  for (const auto& [destination, pin] : log_pins_) least = std::min(least, pin.after);
  return least;
}

void MigrationSource::on_topology(const Topology& before, Effects& out) {
  // M13: a reply would now cover other slots than the destination asked for.
  if (before.placement == state_.topology->placement) return;
  if (rules_.same_placement) refuse_fetches(out);
  errors_.clear();
  retries_at_.clear();
}

void MigrationSource::abandon(Effects& out) {
  refuse_fetches(out);
  end_hold();
}

void MigrationSource::refuse_fetches(Effects& out) {
  for (const auto& [destination, fetch] : fetches_) refuse(fetch.node, fetch.request, out);
  fetches_.clear();
  outbox_.fail(Topic::migration, {}, out);
}

std::uint64_t MigrationSource::count_slots_for(ShardId destination) const {
  std::uint64_t count = 0;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot)
    count += is_slot_moving(*state_.topology, slot, state_.self.shard, destination) ? 1U : 0U;
  return count;
}

bool MigrationSource::is_moving(std::string_view key, ShardId destination) const {
  return is_record_moving(*state_.topology, key, state_.self.shard, destination);
}

// ---- records

bool MigrationSource::has_chunk_to_read() const {
  return std::any_of(fetches_.begin(), fetches_.end(),
                     [](const auto& fetch) { return fetch.second.can_read_chunk(); });
}

std::optional<peer::SlotsReply> MigrationSource::read_chunk(const peer::SlotsRequest& request, DiskWait& disk,
                                                            TimePoint now, Effects& out) {
  peer::SlotsReply reply = slots_reply(request, peer::PullOutcome::ok);
  reply.at = state_.head;
  FramePacker packer;
  std::size_t examined = 0;
  const std::size_t max_bytes = std::min<std::size_t>(request.max_bytes, kSnapshotChunkBytes);
  const auto count_key = [&](std::string_view key) {
    if (++examined <= kMaxKeysPerChunk) return true;
    reply.next_key = key;
    return false;
  };
  const auto add_record = [&](const RecordView& record) {
    const std::size_t bytes = record.key.size() + record.value.size() + kEventBytes;
    if (packer.count() > 0 && packer.size() + bytes > max_bytes) {
      reply.next_key = record.key;
      return false;
    }
    if (!count_key(record.key)) return false;
    packer.add({EventType::put, record.key, record.value, record.expires_ms, record.version});
    return true;
  };
  state_.copy.memtables().expose_outcomes();
  const auto scanned = state_.copy.records().scan(
      request.from_key, CopyRecords::Direction::up, add_record, count_key,
      [&](std::string_view key) { return is_moving(key, request.taker); }, &disk);
  if (disk.is_pending()) return std::nullopt;
  errors_.note(state_, "migration from this shard is stalled, because its records cannot be read", scanned,
               out);
  if (!scanned) {
    retries_at_[request.taker] = now + kChunkPauseAfterError;
    return slots_reply(request, peer::PullOutcome::refused);
  }
  reply.records = estimate_records(request.taker);
  reply.events = finish_events(packer, reply);
  return reply;
}

void MigrationSource::post_chunk(const Fetch& fetch, peer::SlotsReply chunk) {
  PendingMessage message{.topic = Topic::migration,
                         .depends_on = rules_.committed_only ? chunk.at.seq : Seq{},  // M11
                         .needs_lease = false,
                         .answers = name_of_request(fetch.node, fetch.request)};
  message.send = [this, node = fetch.node, chunk = std::move(chunk)](TimePoint now, Effects& out) mutable {
    chunk.time_ms = state_.copy.wall_ms(now);
    send_to_destination(node, std::move(chunk), out);
  };
  message.fail = [fetch](const std::string&, Effects& out) { refuse(fetch.node, fetch.request, out); };
  outbox_.post(std::move(message));
}

/// Assumes that keys are spread evenly over slots.
std::uint64_t MigrationSource::estimate_records(ShardId destination) const {
  const auto& owners = state_.topology->slots;
  const auto owned = static_cast<std::uint64_t>(std::count(owners.begin(), owners.end(), state_.self.shard));
  return owned == 0 ? 0 : state_.copy.store().records() * count_slots_for(destination) / owned;
}

// ---- changes

/// During a hold it waits until the last change is committed, so that one reply can carry them all.
void MigrationSource::start_log_read(Fetch& fetch, Position committed, std::uint64_t& next_token,
                                     Effects& out) const {
  const Hold* hold = hold_for(fetch.request.taker);
  if (fetch.token != 0 || (hold != nullptr && hold->last.seq > committed.seq)) return;
  fetch.token = next_token++;
  const auto max_bytes = std::clamp<std::uint64_t>(fetch.request.max_bytes, 1, kMaxPullBytes);
  out.send(state_.log_address(), ReadLog{fetch.token, fetch.request.from, max_bytes, true});
}

MigrationSource::Fetches::iterator MigrationSource::find_fetch(std::uint64_t token) {
  return std::find_if(fetches_.begin(), fetches_.end(),
                      [&](const auto& fetch) { return fetch.second.token == token; });
}

bool MigrationSource::on_log_read(const LogRead& read, Position committed, TimePoint now, Effects& out) {
  const auto fetch = find_fetch(read.token);
  if (fetch == fetches_.end()) return false;
  committed = sendable(committed);
  const peer::SlotsRequest& request = fetch->second.request;
  peer::SlotsReply reply = slots_reply(request, peer::outcome_of(read.reach));
  reply.at = request.from;
  reply.time_ms = state_.copy.wall_ms(now);
  FramePacker packer;
  const auto packed =
      for_each_frame(read.frames, state_.self.shard, decode_frame, [&](const FrameView& frame) {
        if (frame.last().seq > committed.seq) return false;
        pack_changes(frame, request, packer);
        reply.at = frame.last();
        return true;
      });
  DKV_ASSERT(packed.has_value());  // the log checks what it reads
  reply.last = committed;
  if (const Hold* hold = hold_for(request.taker)) {
    reply.held = hold->change;
    reply.last = hold->last;
    // N7: after its last slots the shard may be removed, and a copy that is down now has no primary to ask.
    const EpochList& epochs = state_.copy.reserved().epochs();
    if (!epochs.empty() && std::cmp_equal(std::ranges::count(state_.topology->slots, state_.self.shard),
                                          count_slots_for(request.taker)))
      reply.epochs = epochs.recent().encode();
  }
  reply.events = finish_events(packer, reply);
  send_to_destination(fetch->second.node, std::move(reply), out);
  fetches_.erase(fetch);
  return true;
}

void MigrationSource::pack_changes(const FrameView& frame, const peer::SlotsRequest& request,
                                   FramePacker& packer) const {
  Position at{frame.epoch, frame.prev.seq};
  for (const Event& event : frame.events) {
    ++at.seq.value;
    const bool is_new = at.seq > request.from.seq && event.type != EventType::epoch_start;
    if (!is_new || !is_moving(event.key, request.taker)) continue;
    const Position version = event.is_of_move() ? event.version : at;
    const bool is_put = event.type == EventType::put;
    packer.add({event.type, event.key, event.value, is_put ? event.expires_ms : 0,
                is_put ? version : kForwardedDelete});
  }
}

bool MigrationSource::on_log_read_failed(const LogReadFailed& failure, Effects& out) {
  const auto fetch = find_fetch(failure.token);
  if (fetch == fetches_.end()) return false;
  refuse(fetch->second.node, fetch->second.request, out);
  fetches_.erase(fetch);
  return true;
}

// ---- the hold

const MigrationSource::Hold* MigrationSource::hold_for(ShardId destination) const {
  return hold_ && hold_->destination == destination ? &*hold_ : nullptr;
}

bool MigrationSource::is_holding(SlotId slot) const {
  return hold_ && is_slot_moving(*state_.topology, slot.value, state_.self.shard, hold_->destination);
}

bool MigrationSource::touches_held_slots(const rpc::Request& request) const {
  if (!rules_.hold_all && !rpc::has_writes(request)) return false;
  return request.type == rpc::Type::scan ||
         std::any_of(request.operations.begin(), request.operations.end(), [&](const Operation& operation) {
           return (operation.is_prefix && !slot_of_prefix(operation.key)) ||
                  is_moving(operation.key, hold_->destination) ||
                  (operation.attaches() && is_holding(operation.lease_slot));
         });
}

bool MigrationSource::is_hold_settled() const {
  return hold_ && (hold_->change != state_.shard->change || hold_->placement != state_.topology->placement);
}

}  // namespace dkv
