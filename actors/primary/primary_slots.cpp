// A primary's part in slots that move: it gives them to other shards, takes them from others, and removes
// what is no longer its shard's. actors/migration/README.md has the protocol and why it is safe.
#include <algorithm>
#include <array>
#include <xxhash.h>

#include "actors/primary/primary_actor.hpp"
#include "messages/no_reply.hpp"

namespace dkv {

namespace {
// For so long slots are held for a taker; then it is too slow.
constexpr Duration kMostHold = 500ms;
// What a held request takes in memory beside keys and values.
constexpr std::size_t kHeldBytes = 256;
// What is not this shard's is removed in steps: so many keys looked at in one, so many removed, and so long
// between two.
constexpr std::size_t kMostLooked = 2'000;
constexpr std::size_t kMostRemoved = 128;
constexpr Duration kRemoveInterval = 15ms;
// Nothing can be written just now.
constexpr Duration kNoRoomPause = 100ms;
// A shorter lack of room is not reported: a checkpoint may be about to end it.
constexpr Duration kReportsPauseAfter = 1s;
// A replica that is heard for this long without a report of its room has enough.
constexpr Duration kRoomReportLasts = 2s;
}  // namespace

bool PrimaryActor::owns(std::string_view key) const {
  return !options_.moves.owner_check || topology_->owns(self_.shard, key);
}

/// A record that was copied from another shard has its version from there. All of them were committed here
/// before this epoch began.
Seq PrimaryActor::event_of(Position version) const {
  return version.epoch < epoch_ ? std::min(version.seq, serves_from_) : version.seq;
}

/// What is its shard's, as a record says it.
std::string PrimaryActor::own_slots() const {
  std::array<bool, kSlotCount> own{};
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) own[slot] = topology_->slots[slot] == self_.shard;
  return std::to_string(XXH3_64bits(own.data(), own.size()));
}

/// By what a primary before this one has found.
bool PrimaryActor::has_only_own_slots() {
  if (topology_->placement == 0 || !options_.moves.empty_first) return true;
  const auto found = copy_.get(kSlotsKey);
  return found && *found && SlotsNote::of((*found)->value).only == own_slots();
}

void PrimaryActor::enter(const ShardInfo& shard, Effects& out) {
  if (!leads() || !options_.moves.new_epoch) return;
  seal_frame(out);
  epoch_before_ = epoch_;
  begin_epoch(shard.epoch, shard, out);
}

void PrimaryActor::learn_slots(const Topology& before, TimePoint now, Effects& out) {
  next_giver_ = find_next_giver();
  bool has_lost_any = false;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot)
    has_lost_any |= before.slots[slot] == self_.shard && topology_->slots[slot] != self_.shard;
  if (has_lost_any) remove_foreign();
  const ShardInfo* was = before.find_shard(self_.shard);
  if (shard_->gained != was->gained) {
    taker_.end();
    noted_.reset();
    copy_.review_expiries();  // M14
  } else if (taker_.is_taking() && taker_.placement() != topology_->placement) {
    if (may_keep_copy(before)) {
      taker_.go_on_by(topology_->placement);
    } else {
      taker_.end();
      remove_foreign();
    }
  }
  // M13: an answer would cover other slots than the destination has asked for.
  if (before.placement != topology_->placement && options_.moves.same_placement) giver_.refuse_all(out);
  // M3: whatever the taker has asked the register for, it is made by now, or never will be.
  if (hold_ && (hold_->change != shard_->change || hold_->placement != topology_->placement)) go_on(now, out);
}

/// Whether what has been copied is still valid under a new placement.
bool PrimaryActor::may_keep_copy(const Topology& before) const {
  // A source of an earlier release does not keep M13, and may have answered under a placement in between.
  if (topology_->version != before.version + 1 && options_.moves.same_placement) return false;
  const auto is_on_its_way = [&](const Topology& topology, std::size_t slot) {
    return topology.slots[slot] == taker_.from() && topology.goal[slot] == self_.shard;
  };
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (is_on_its_way(before, slot) != is_on_its_way(*topology_, slot)) return false;
  }
  return true;
}

ShardId PrimaryActor::find_next_giver() const {
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology_->goal[slot] == self_.shard && topology_->slots[slot] != self_.shard)
      return topology_->slots[slot];
  }
  return {};
}

TimePoint PrimaryActor::slots_due_at() const {
  if (topology_->placement == 0 || state_ != State::serving) return kNever;
  if (giver_.wants_turn()) return {};
  return std::max(tends_slots_at_, std::min(taker_.wake_at(), is_clean_ ? kNever : removes_at_));
}

/// What another shard gives, and what is no longer this one's. Needs room for writes.
void PrimaryActor::tend_slots(TimePoint now, Effects& out) {
  if (topology_->placement == 0 || now < tends_slots_at_) return;
  if (now >= lease_until_ || handing_over_ || no_room()) {
    tends_slots_at_ = now + kNoRoomPause;
    return;
  }
  if (!is_clean_ && now >= removes_at_) remove_some(now, out);
  if (!taker_.is_taking() && is_clean_) {  // M9
    const bool has_all = next_giver_ == ShardId{};
    if (!has_all) taker_.begin(next_giver_, topology_->placement, epoch_.value, now);
    needed_room_ = 0;
    note_slots(has_all, out);
  }
  if (taker_.is_taking() && node_without_room() != NodeId{}) {
    tends_slots_at_ = now + kNoRoomPause;
    return;
  }
  had_room_at_ = now;
  taker_.ask(*topology_, now, out);
}

// ---- what is no longer this shard's

/// So that the next primary need not look through all keys, and does if copying ends half done; and that a
/// copy of the shard knows what it must not show, or misses.
void PrimaryActor::note_slots(bool has_only_own, Effects& out) {
  if (noted_ == has_only_own) return;
  noted_ = has_only_own;
  const std::string said =
      has_only_own ? SlotsNote{own_slots(), copy_.moved_by()}.text() : SlotsNote{"", topology_->version}.text();
  const auto before = copy_.get(kSlotsKey);
  if (said != (before && *before ? (*before)->value : "")) append({EventType::put, kSlotsKey, said}, out);
}

void PrimaryActor::remove_foreign() {
  is_clean_ = !options_.moves.empty_first;
  noted_.reset();
  remove_from_.clear();
}

void PrimaryActor::remove_some(TimePoint now, Effects& out) {
  removes_at_ = now + kRemoveInterval;
  const auto stays = [&](std::string_view key) {
    return key == kSlotsKey || topology_->owner_of(key) == self_.shard ||
           (taker_.is_taking() && is_to_move(*topology_, key, taker_.from(), self_.shard));
  };
  std::vector<std::string> foreign;
  std::string next;
  std::size_t looked = 0;
  const auto look_at = [&](std::string_view key) {
    if (looked++ == kMostLooked || foreign.size() == kMostRemoved) {
      next = key;
      return false;
    }
    if (!stays(key)) foreign.emplace_back(key);
    return true;
  };
  const auto looked_at = copy_.scan(
      remove_from_, ShardCopy::Direction::up, [](const RecordView&) { return true; }, look_at,
      [](std::string_view) { return false; });
  if (!looked_at) {
    removes_at_ = now + 1s;
    return out.log(LogLevel::error,
                   "shard " + shard_->name +
                       ": what is no longer its own cannot be found: " + looked_at.error().message);
  }
  if (!foreign.empty() && copy_.moved_by() < topology_->version) {
    noted_.reset();
    note_slots(false, out);
  }
  for (const std::string& key : foreign) {
    const auto there = copy_.look_up(key, Store::Check::header);
    if (there && there->version) leave(key, out);
  }
  remove_from_ = std::move(next);
  is_clean_ = remove_from_.empty();
}

/// Nobody is told of it: the record lives on in another shard, or it was never this one's.
void PrimaryActor::leave(std::string_view key, Effects& out) {
  append({EventType::remove, key, {}, 0, {Epoch{topology_->version}, {}}}, out);
}

// ---- giving

bool PrimaryActor::gives_to(ShardId taker) const {
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology_->slots[slot] == self_.shard && topology_->goal[slot] == taker) return taker != self_.shard;
  }
  return false;
}

void PrimaryActor::handle(peer::SlotsRequest message, const Address& from, TimePoint now, Effects& out) {
  const bool may = state_ == State::serving && message.placement == topology_->placement &&
                   topology_->placement != 0 && gives_to(message.taker);
  if (!may) return giver_.refuse(from.node, message, out);
  if (message.wanted == peer::SlotsWanted::rest && !hold_ && !handing_over_)
    hold_ = SlotHold{message.taker, topology_->placement, shard_->change, head_, now + kMostHold};
  giver_.ask(from.node, std::move(message), head_, now);
}

SlotGiver::Moment PrimaryActor::moment(TimePoint now) {
  const Position committed = options_.moves.committed_only ? tellable() : head_;  // M11
  return {copy_, *topology_, head_, committed, now, copy_.wall_ms(now), hold_ ? &*hold_ : nullptr};
}

/// M2
bool PrimaryActor::is_held(const rpc::Request& request) const {
  if (!hold_) return false;
  if (!options_.moves.hold_all && !rpc::has_writes(request))
    return false;
  return request.type == rpc::Type::scan ||
         std::any_of(request.operations.begin(), request.operations.end(), [&](const Operation& operation) {
           return is_to_move(*topology_, operation.key, self_.shard, hold_->taker);
         });
}

/// Nothing of it is done before it is known whose it is.
void PrimaryActor::hold(Asker asker, rpc::Request& request) {
  std::size_t bytes = kHeldBytes;
  for (const Operation& operation : request.operations)
    bytes += operation.key.size() + operation.value.size();
  owed_bytes_ += bytes;
  held_.push_back({std::move(asker), std::move(request), bytes});
}

void PrimaryActor::go_on(TimePoint now, Effects& out) {
  hold_.reset();
  for (Held& one : std::exchange(held_, {})) {
    owed_bytes_ -= one.bytes;
    answer(std::move(one.asker), one.request, now, out);
  }
}

void PrimaryActor::give_up_held(const std::string& why, Effects& out) {
  hold_.reset();
  for (Held& one : std::exchange(held_, {})) {
    owed_bytes_ -= one.bytes;
    send_reply(self_.node, std::move(one.asker), {one.request.request_id, Error{Errc::unavailable, why}},
               out);
  }
}

// ---- taking

void PrimaryActor::handle(peer::ReplicaRoom message, const Address& from, TimePoint now, Effects&) {
  rooms_[from.node] = {message.bytes, now};
}

/// A member whose disk cannot take more records of the move, or zero.
NodeId PrimaryActor::node_without_room() const {
  if (!blocked_.empty() || copy_.room_for_moves() <= needed_room_) return self_.node;
  for (const NodeId node : shard_->replicas) {
    const auto room = rooms_.find(node);
    if (room == rooms_.end() || room->second.bytes > needed_room_ + in_flight_bytes_) continue;
    const auto replica = replicas_.find(node);
    if (replica == replicas_.end() || replica->second.heard < room->second.heard + kRoomReportLasts)
      return node;
  }
  return {};
}

/// Empty, or why a move to this shard is paused.
std::string PrimaryActor::move_problem(TimePoint now) const {
  if (state_ != State::serving || next_giver_ == ShardId{} || now < had_room_at_ + kReportsPauseAfter)
    return {};
  const NodeId node = node_without_room();
  if (node == NodeId{}) return {};
  return "the move to this shard is paused: the disk of node " + topology_->find_node(node)->name +
         " is nearly full. Free some space there, or cancel the move with `distrikv rebalance --stop`";
}

void PrimaryActor::handle(peer::SlotsReply message, const Address&, TimePoint now, Effects& out) {
  // What cannot be written now is asked for again.
  if (state_ != State::serving || handing_over_ || no_room()) return;
  needed_room_ = message.events.size();
  if (node_without_room() != NodeId{}) return;
  needed_room_ = 0;
  const auto frame = decode_frame(message.events);
  if (message.outcome == peer::PullOutcome::ok && !frame) return;
  const std::size_t records = frame ? frame->events.size() : 0;
  switch (taker_.take(message, records, topology_->move_rate, now, copy_.wall_ms(now))) {
    case SlotTaker::Answer::useless:
      return;
    case SlotTaker::Answer::lost:
      out.log(LogLevel::info, "shard " + shard_->name +
                                  ": slots that it takes are copied anew: the log of their shard no longer "
                                  "reaches back to what was copied first");
      taker_.end();
      return remove_foreign();
    case SlotTaker::Answer::events:
      break;
  }
  for (Event event : frame->events) {
    event.expires_ms = taker_.expiry_of(event);
    append(event, out);
  }
  taker_.logged(head_.seq);
}

}  // namespace dkv
