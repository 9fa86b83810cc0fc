#include "actors/watch/watch_actor.hpp"

#include <algorithm>

#include "actors/runtime/transfer_notice.hpp"
#include "messages/watch_progress.hpp"
#include "topology/raise.hpp"
#include "topology/token_scope.hpp"

namespace dkv {

namespace {
// What an event counts beside its key and value.
constexpr std::uint64_t kEventBytes = 64;

std::uint64_t bytes_of(const std::vector<WatchedEvent>& events) {
  std::uint64_t bytes = 0;
  for (const WatchedEvent& event : events)
    bytes += kEventBytes + event.key.size() + event.value.size() + event.content_type.size();
  return bytes;
}

std::optional<Position> position_in(const ShardPositions& from, ShardId shard) {
  for (const auto& [id, position] : from) {
    if (id == shard) return position;
  }
  return std::nullopt;
}

/// Whether each prefix has a hash tag, and its slot has been in one shard since `from`.
bool has_settled_slots(const ShardPositions& from, const std::set<std::string>& prefixes,
                       const Topology& topology) {
  return topology.resilience && std::ranges::all_of(prefixes, [&](const std::string& prefix) {
           const auto slot = slot_of_prefix(prefix);
           if (!slot) return false;
           const ShardInfo& owner = *topology.find_shard(topology.slots[slot->value]);
           return owner.gained <= position_in(from, owner.id).value_or(Position{}).epoch;
         });
}

/// A boundary says that the shard had no slot of the token's prefixes. If those had tags, it may have had
/// other slots. Once slots have moved, the topology cannot tell that, so a wider watch must not rely on it.
/// This is for tokens without a scope, which may come from an older release.
bool is_doubtful_boundary(Position position, const std::set<std::string>& prefixes, const ShardInfo& shard,
                          const Topology& topology) {
  const auto has_tag = [](const std::string& prefix) { return slot_of_prefix(prefix).has_value(); };
  if (!is_boundary(position) || std::ranges::all_of(prefixes, has_tag)) return false;
  if (may_have_keys(topology, shard.id, prefixes)) return shard.gained >= position.epoch;
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& other) {
    return other.gained_from == shard.id && other.gained >= position.epoch;
  });
}

/// Whether `position`, of the token `from`, is a boundary that holds only for other hash tags.
bool is_boundary_of_other_tags(Position position, const ShardPositions& from, Position scope) {
  return is_boundary(position) && position_in(from, kTokenScopeShard).value_or(scope) != scope;
}

/// Where to begin in place of such a boundary. None if the watch's slots may have moved since: the topology does
/// not say where they were.
std::optional<Position> replace_boundary(Position boundary, const std::set<std::string>& prefixes, ShardId shard,
                                         const Topology& topology) {
  for (const ShardInfo& owner : topology.shards) {
    if (owner.gained >= boundary.epoch && may_have_keys(topology, owner.id, prefixes)) return std::nullopt;
  }
  // This node's topology may be older than the token.
  return may_have_keys(topology, shard, prefixes) ? Position{} : std::min(boundary, boundary_after(topology));
}

/// Where a watch begins in a shard; none: at its newest event. A token may omit a shard that was added later,
/// or that its session has not used. Any event there may then be new to the client.
std::optional<Position> beginning(const ShardPositions& from, const std::set<std::string>& prefixes,
                                  ShardId shard, const Topology& topology) {
  if (from.empty()) return std::nullopt;
  if (const auto named = position_in(from, shard)) return named;
  if (has_settled_slots(from, prefixes, topology) && !may_have_keys(topology, shard, prefixes))
    return std::nullopt;
  return Position{};
}

/// B9: whether a resume token is from the cluster that this one has replaced. Its positions prove nothing,
/// because the log from before the raise may have the same ones, and its shards may not exist here.
bool is_of_replaced_cluster(const ShardPositions& from, const Topology& topology) {
  if (!is_raised(topology.version)) return false;
  const ShardId last_shard = std::max(topology.last_shard, topology.shards.back().id);
  Epoch newest;
  for (const auto& [id, position] : from) {
    // A shard that this node has not heard of yet has only later epochs.
    if (id > last_shard && position.seq != Seq{} && position.epoch.value <= topology.version) return true;
    newest = std::max(newest, position.epoch);
  }
  return newest != Epoch{} && !is_raised(newest.value);
}

std::vector<ShardId> shards_without_slots(const Topology& topology) {
  std::vector<ShardId> empty;
  if (topology.placement == 0) return empty;
  for (const ShardInfo& shard : topology.shards) {
    if (std::find(topology.slots.begin(), topology.slots.end(), shard.id) == topology.slots.end())
      empty.push_back(shard.id);
  }
  return empty;
}
}  // namespace

void WatchActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  if (is_transfer_notice(envelope)) return note_arrival(envelope.from.node, now);
  std::visit([&](auto& message) { handle(std::move(message), now, out); }, envelope.message);
}

void WatchActor::note_arrival(NodeId from, TimePoint now) {
  for (auto& [shard, stream] : streams_) {
    const ShardInfo* info = topology_->find_shard(shard);
    if (info != nullptr && info->primary == from) stream.note_arrival(now);
  }
}

void WatchActor::handle(TopologyChanged message, TimePoint, Effects& out) {
  if (topology_ && message.topology->version < topology_->version) return;
  learn_shards(std::exchange(topology_, std::move(message.topology)), out);
  empty_shards_ = shards_without_slots(*topology_);
  if (!subscriptions_.empty()) begin_in_empty_shards(kPortWatch);
  for (auto& [number, watch] : watches_) {
    if (!watch.placed) place(number, watch);
    watch.unbegun -= begin_in_empty_shards(number);
    watch.unbegun -= narrow_to_slots(number, watch);
    open_if_begun(number, watch, out);
  }
}

void WatchActor::learn_shards(const TopologyPtr& before, Effects& out) {
  bool has_more = false;
  for (const ShardInfo& shard : topology_->shards) {
    const auto [place, is_new] = streams_.try_emplace(shard.id, shard.id, process_, whole_groups_);
    ShardStream& stream = place->second;
    if (!is_new) {
      const ShardInfo& was = *before->find_shard(shard.id);
      if (was.epoch != shard.epoch || was.primary != shard.primary) stream.ask_anew();
      continue;
    }
    // Of a shard that is added while they watch, all concerns them.
    has_more = before != nullptr;
    const auto from = before ? std::optional(Position{}) : std::nullopt;
    if (!subscriptions_.empty()) stream.follow(kPortWatch, subscriptions_, from);
    for (auto& [number, watch] : watches_) {
      if (!watch.placed) continue;
      // It may have come from a node that had heard of the shard before.
      const auto named = watch.removed.find(shard.id);
      stream.follow(number, watch.prefixes, named != watch.removed.end() ? named->second : from);
      if (named != watch.removed.end()) watch.removed.erase(named);
      if (watch.parked) stream.park(number);
    }
  }
  for (auto stream = streams_.begin(); stream != streams_.end();) {
    if (topology_->find_shard(stream->first) != nullptr) {
      ++stream;
      continue;
    }
    for (auto& [number, watch] : watches_) {
      if (!watch.placed) continue;
      if (stream->second.is_fresh(number)) {
        --watch.unbegun;
        watch.removed[stream->first] = boundary_after(*topology_);
      } else {
        watch.removed[stream->first] = stream->second.position(number);
      }
    }
    if (!subscriptions_.empty()) {
      const bool is_fresh = stream->second.is_fresh(kPortWatch);
      port_removed_[stream->first] =
          is_fresh ? boundary_after(*topology_) : stream->second.position(kPortWatch);
    }
    stream = streams_.erase(stream);
  }
  // Who comes back later must name the shard that was added.
  if (has_more) tell_progress(out);
}

void WatchActor::handle(OpenWatch message, TimePoint now, Effects& out) {
  DKV_ASSERT(message.watch != kPortWatch);
  const auto [place_of, is_new] = watches_.try_emplace(message.watch);
  DKV_ASSERT(is_new);
  Watch& watch = place_of->second;
  watch.prefixes = std::move(message.prefixes);
  if (message.is_probe) watch.probed = std::exchange(watch.prefixes, {});
  watch.scope = token_scope(watch.prefixes);
  watch.parked = message.is_probe;
  watch.from = std::move(message.from);
  watch.scanned = std::move(message.scanned);
  std::erase_if(watch.scanned, [](const auto& one) { return is_boundary(one.second); });
  if (!watch.scanned.empty()) catching_up_.insert(message.watch);
  schedule_progress(now);
  if (!topology_) return;
  place(message.watch, watch);
  open_if_begun(message.watch, watch, out);
}

void WatchActor::place(std::uint64_t number, Watch& watch) {
  watch.placed = true;
  if (is_of_replaced_cluster(watch.from, *topology_)) {
    for (auto& [shard, stream] : streams_) {
      stream.follow_after_gap(number, watch.prefixes, position_in(watch.from, shard).value_or(Position{}));
    }
    // The resume token keeps every shard that it names. A stale position would cause this gap again.
    for (const auto& [shard, position] : watch.from) {
      if (!streams_.contains(shard) && shard != kTokenScopeShard) watch.removed[shard] = {};
    }
    return;
  }
  for (const ShardInfo& shard : topology_->shards) place_in_shard(number, watch, shard);
  for (const auto& [shard, position] : watch.from) {
    if (streams_.contains(shard) || shard == kTokenScopeShard) continue;
    watch.removed[shard] = is_boundary_of_other_tags(position, watch.from, watch.scope) ? Position{} : position;
  }
  watch.unbegun -= begin_in_empty_shards(number);
  watch.unbegun -= narrow_to_slots(number, watch);
  for (const auto& [shard, stream] : streams_) hold_if_ahead(number, shard);
}

void WatchActor::place_in_shard(std::uint64_t number, Watch& watch, const ShardInfo& shard) {
  ShardStream& stream = streams_.at(shard.id);
  auto from = beginning(watch.from, watch.prefixes, shard.id, *topology_);
  if (from && is_boundary_of_other_tags(*from, watch.from, watch.scope)) {
    from = replace_boundary(*from, watch.prefixes, shard.id, *topology_);
    if (!from) return stream.follow_after_gap(number, watch.prefixes, {});
  } else if (from && is_doubtful_boundary(*from, watch.prefixes, shard, *topology_)) {
    from = Position{};  // exact for an added shard that was still empty
    if (shard.since == 0) return stream.follow_after_gap(number, watch.prefixes, *from);
  }
  stream.follow(number, watch.prefixes, from);
  if (!from) ++watch.unbegun;
}

/// A shard without slots may be down, and must not delay a watch. Returns in how many the watch has begun
/// now.
std::size_t WatchActor::begin_in_empty_shards(std::uint64_t number) {
  std::size_t begun = 0;
  for (const ShardId shard : empty_shards_) {
    ShardStream& stream = streams_.at(shard);
    if (!stream.is_fresh(number)) continue;
    stream.begin_at(number, boundary_after(*topology_));
    ++begun;
  }
  return begun;
}

/// If each of its prefixes has a hash tag, the other shards are not asked. Returns in how many the watch has
/// begun now.
std::size_t WatchActor::narrow_to_slots(std::uint64_t number, const Watch& watch) {
  if (!topology_->resilience && !watch.probed) return 0;
  std::set<ShardId> owners;
  for (const std::string& prefix : watch.probed ? *watch.probed : watch.prefixes) {
    const auto slot = slot_of_prefix(prefix);
    if (!slot) return 0;
    owners.insert(topology_->slots[slot->value]);
  }
  std::size_t begun = 0;
  for (auto& [shard, stream] : streams_) {
    if (!owners.contains(shard) && stream.is_fresh(number)) {
      stream.begin_at(number, boundary_after(*topology_));
      ++begun;
    }
    stream.sleep_or_wake(number, owners.contains(shard), *topology_);
  }
  return begun;
}

/// M12: a watch may start, or go on after a gap, in the destination after a move and in the source before it.
void WatchActor::hold_if_ahead(std::uint64_t number, ShardId shard) {
  const ShardInfo& info = *topology_->find_shard(shard);
  ShardStream& stream = streams_.at(shard);
  const Position at = stream.position(number);
  if (!streams_.contains(info.gained_from) || at.epoch < info.gained || is_boundary(at)) return;
  const SlotsCame came{info.gained, info.gained_from, info.gained_upto};
  if (!may_go_on(number, came)) stream.hold(number, came);
}

/// M12: whether an event's key has migrated to a shard where the watch may have reported later changes.
/// hold_if_ahead() prevents that only for the latest source, because the topology names no others.
bool WatchActor::is_overtaken(ShardId shard, const ShardStream::Told& told) const {
  if (told.events.empty()) return false;
  return std::ranges::any_of(topology_->shards, [&](const ShardInfo& owner) {
    if (owner.id == shard || owner.gained_from == shard || owner.gained <= told.events.front().position.epoch)
      return false;
    const Position at = streams_.at(owner.id).position(told.watch);
    return owner.gained <= at.epoch && !is_boundary(at) &&
           std::ranges::any_of(told.events, [&](const WatchedEvent& event) {
             return event.position.epoch < owner.gained && topology_->owns(owner.id, event.key);
           });
  });
}

/// A forced promotion may discard writes that a client has scanned, although they are after its `from`.
void WatchActor::check_scanned(const ShardStream::News& news, ShardId shard, Effects& out) {
  const auto is_discarded = [&](const auto& scanned) {
    return scanned.first == shard && std::ranges::any_of(news.epoch_changes, [&](const auto& change) {
             return change.first < scanned.second && scanned.second < change.second;
           });
  };
  for (auto next = catching_up_.begin(); next != catching_up_.end();) {
    const std::uint64_t number = *next++;
    Watch& watch = watches_.at(number);
    if (std::erase_if(watch.scanned, is_discarded) != 0) tell_gap(number, shard, WatchNews::Kind::diverged, out);
    open_if_begun(number, watch, out);
  }
}

bool WatchActor::has_passed(std::uint64_t number, ShardId shard, Position scanned) const {
  const auto stream = streams_.find(shard);
  if (stream != streams_.end()) return stream->second.position(number) >= scanned;
  return scanned.epoch.value <= topology_->version;  // it was removed; otherwise it is not known here yet
}

void WatchActor::open_if_begun(std::uint64_t number, Watch& watch, Effects& out) {
  if (watch.opened || watch.unbegun > 0) return;
  for (const auto& [shard, position] : watch.scanned) {
    if (!has_passed(number, shard, position)) return;
  }
  watch.opened = true;
  watch.scanned = {};
  catching_up_.erase(number);
  WatchNews news;
  news.watch = number;
  news.kind = WatchNews::Kind::opened;
  news.positions = positions(number);
  send(std::move(news), out);
}

ShardPositions WatchActor::positions(std::uint64_t number) const {
  ShardPositions positions;
  for (const auto& [shard, stream] : streams_) positions.emplace_back(shard, stream.position(number));
  const Watch& watch = watches_.at(number);
  positions.insert(positions.end(), watch.removed.begin(), watch.removed.end());
  if (watch.scope != Position{} && std::ranges::any_of(positions, is_boundary, &ShardPositions::value_type::second))
    positions.emplace_back(kTokenScopeShard, watch.scope);
  std::sort(positions.begin(), positions.end());
  return positions;
}

void WatchActor::handle(CloseWatch message, TimePoint now, Effects&) {
  if (watches_.erase(message.watch) == 0) return;
  catching_up_.erase(message.watch);
  for (auto& [shard, stream] : streams_) stream.leave(message.watch);
  schedule_progress(now);
}

void WatchActor::handle(WatchTaken message, TimePoint, Effects&) {
  const auto found = watches_.find(message.watch);
  if (found == watches_.end()) return;
  Watch& watch = found->second;
  watch.untaken -= std::min(watch.untaken, message.bytes);
  if (!watch.parked || watch.untaken > kMaxUntakenBytes / 2) return;
  watch.parked = false;
  for (auto& [shard, stream] : streams_) stream.resume(message.watch);
}

void WatchActor::handle(WatchSubscription message, TimePoint now, Effects&) {
  const bool had_any = !subscriptions_.empty();
  if (message.wanted ? !subscriptions_.insert(message.prefix).second
                     : subscriptions_.erase(message.prefix) == 0) {
    return;
  }
  for (auto& [shard, stream] : streams_) {
    if (!had_any) {
      stream.follow(kPortWatch, subscriptions_, {});
    } else if (subscriptions_.empty()) {
      stream.leave(kPortWatch);
    } else if (message.wanted) {
      stream.add_prefix(kPortWatch, message.prefix);
    } else {
      stream.remove_prefix(kPortWatch, message.prefix);
    }
  }
  schedule_progress(now);
  if (had_any) return;
  port_removed_.clear();
  begin_in_empty_shards(kPortWatch);
}

void WatchActor::handle(RegisterReach message, TimePoint, Effects&) { isolated_ = message.isolated; }

void WatchActor::handle(peer::ChangesReply message, TimePoint now, Effects& out) {
  const ShardId shard = message.shard;
  const auto stream = streams_.find(shard);
  if (stream == streams_.end()) return;
  ShardStream::News news = stream->second.take(
      std::move(message), *topology_, now,
      [this](std::uint64_t watch, const SlotsCame& came) { return may_go_on(watch, came); });
  for (const std::uint64_t number : news.begun) {
    const auto watch = watches_.find(number);
    if (watch == watches_.end()) continue;  // the port
    hold_if_ahead(number, shard);
    if (watch->second.parked) stream->second.park(number);
    --watch->second.unbegun;
    open_if_begun(number, watch->second, out);
  }
  for (ShardStream::Told& told : news.told) {
    if (is_overtaken(shard, told)) {
      // This gap covers the events that were just read, in case the client leaves before the next one.
      tell_gap(told.watch, shard, WatchNews::Kind::too_old, out);
      stream->second.begin_anew(told.watch);
      continue;
    }
    tell(news, shard, told, out);
    if (news.kind != WatchNews::Kind::events) hold_if_ahead(told.watch, shard);
  }
  check_scanned(news, shard, out);
  // The resume token must show that nothing is missing of the source, which may be removed soon.
  for (const std::uint64_t number : news.passed_move) {
    if (number != kPortWatch) tell_progress(number, out);
  }
}

/// M12: whether it has been told all that happened to those slots where they were.
bool WatchActor::may_go_on(std::uint64_t number, const SlotsCame& came) const {
  if (came.epoch.value > topology_->version) return false;  // this node does not know of it yet
  const auto stream = streams_.find(came.from);
  if (stream != streams_.end()) return stream->second.has_read(number, came.last);
  const auto& removed = number == kPortWatch ? port_removed_ : watches_.at(number).removed;
  const auto there = removed.find(came.from);
  // M16: the shard was added and removed while this watch, or this node, was away.
  if (there == removed.end()) return !rules_.unseen_is_gap;
  return there->second >= came.last;
}

/// Those who wait for events of other shards. Where these are gone with their shard, that is told as a gap.
void WatchActor::tend_held(Effects& out) {
  for (auto& [id, stream] : streams_) {
    for (const auto& [number, follower] : std::map(stream.held())) {
      const SlotsCame came = follower->came;
      const bool is_lost = came.epoch.value <= topology_->version && !streams_.contains(came.from);
      if (!may_go_on(number, came)) {
        if (!is_lost) continue;
        (number == kPortWatch ? port_removed_ : watches_.at(number).removed)[came.from] = came.last;
        tell_gap(number, id, WatchNews::Kind::too_old, out);
        // Where those slots were before that, nobody can say any more: what is older than this gap may still be
        // to come in any shard.
        for (auto& [other, one] : streams_) {
          if (other != id) one.begin_anew(number);
        }
      }
      if (!stream.held().contains(number)) continue;
      stream.let_go_on(number);
      const auto watch = watches_.find(number);
      if (watch != watches_.end() && watch->second.parked) stream.park(number);
    }
  }
}

void WatchActor::tell(const ShardStream::News& news, ShardId shard, ShardStream::Told& told, Effects& out) {
  if (told.watch == kPortWatch) {
    // Without events, it stands for a gap.
    if (!told.events.empty() || news.kind != WatchNews::Kind::events)
      out.send({self_.node, Role::client, {}}, WatchBroadcast{shard, std::move(told.events), news.owner});
    return;
  }
  WatchNews one;
  one.watch = told.watch;
  one.kind = news.kind;
  one.shard = shard;
  if (news.kind != WatchNews::Kind::events) one.shard_name = topology_->find_shard(shard)->name;
  one.upto = streams_.at(shard).position(told.watch);
  one.bytes = kEventBytes + bytes_of(told.events);
  one.events = std::move(told.events);
  one.owner = news.owner;
  Watch& watch = watches_.at(told.watch);
  watch.untaken += one.bytes;
  send(std::move(one), out);
  if (watch.parked) return streams_.at(shard).park(told.watch);
  if (watch.untaken <= kMaxUntakenBytes) return;
  watch.parked = true;
  for (auto& [id, stream] : streams_) stream.park(told.watch);
}

void WatchActor::tell_gap(std::uint64_t number, ShardId shard, WatchNews::Kind kind, Effects& out) {
  ShardStream::Told nothing{number, {}};
  tell({{}, {}, kind, {}, {}}, shard, nothing, out);
}

void WatchActor::send(WatchNews news, Effects& out) const {
  out.send({self_.node, Role::client, {}}, std::move(news));
}

void WatchActor::on_turn_end(TimePoint now, Effects& out) {
  if (now >= progress_at_) {
    find_stalled_shards(now);
    tell_progress(out);
    progress_at_ = now + kWatchProgressInterval;
  }
  tend_held(out);
  for (auto& [id, stream] : streams_) {
    const ShardInfo& shard = *topology_->find_shard(id);
    // Without an epoch the register is still looking for what was lost, and nobody knows what is foreign.
    if (!isolated_ && shard.epoch != Epoch{}) stream.give_up_foreign(shard.epoch, now);
    stream.ask(shard.primary, topology_->resilience, now, out);
  }
}

void WatchActor::schedule_progress(TimePoint now) {
  if (watches_.empty() && subscriptions_.empty()) {
    progress_at_ = kNever;
    stalled_.clear();
  } else if (progress_at_ == kNever) {
    progress_at_ = now + kWatchProgressInterval;
  }
}

void WatchActor::find_stalled_shards(TimePoint now) {
  stalled_.clear();
  for (const auto& [shard, stream] : streams_) {
    const bool has_slots = std::ranges::find(empty_shards_, shard) == empty_shards_.end();
    if (has_slots && stream.is_stalled(now)) stalled_.push_back(shard);
  }
}

/// An isolated node may be following a deposed primary, which still answers.
void WatchActor::name_unreachable(WatchNews& progress) const {
  if (isolated_) {
    progress.shard_name = kUnreachableKeepers;
    if (!streams_.empty()) progress.shard = streams_.begin()->first;
  }
  for (const ShardId shard : stalled_) {
    const auto stream = streams_.find(shard);
    if (stream == streams_.end() || stream->second.is_asleep(progress.watch)) continue;
    progress.shard = shard;
    progress.shard_name += (progress.shard_name.empty() ? "" : " ") + topology_->find_shard(shard)->name;
  }
}

void WatchActor::tell_progress(Effects& out) {
  for (const auto& [number, watch] : watches_) tell_progress(number, out);
  if (!subscriptions_.empty()) tell_progress(kPortWatch, out);
}

void WatchActor::tell_progress(std::uint64_t number, Effects& out) {
  WatchNews news;
  news.watch = number;
  news.kind = WatchNews::Kind::progress;
  name_unreachable(news);
  // Where it has not begun it has no position to go on from.
  if (number != kPortWatch && watches_.at(number).opened) news.positions = positions(number);
  send(std::move(news), out);
}

TimePoint WatchActor::wake_at() const {
  TimePoint wake = progress_at_;
  for (const auto& [shard, stream] : streams_) wake = std::min(wake, stream.wake_at());
  return wake;
}

}  // namespace dkv
