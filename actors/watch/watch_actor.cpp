#include "actors/watch/watch_actor.hpp"

#include <algorithm>

#include "actors/runtime/transfer_notice.hpp"
#include "actors/watch/skipped_migration.hpp"
#include "messages/watch_progress.hpp"
#include "topology/raise.hpp"
#include "topology/token_mark.hpp"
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
  return std::ranges::all_of(prefixes, [&](const std::string& prefix) {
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

/// Where a watch resumes in a shard. Zero if the token has no position there: it may omit a shard that was added
/// later, or that its session has not used. Any event there may then be new to the client. None if the token's
/// boundary does not hold for these keys, and their slots may have moved since.
std::optional<Position> resumption(const ShardPositions& from, const std::set<std::string>& prefixes, Position scope,
                                   const ShardInfo& shard, const Topology& topology) {
  const auto named = position_in(from, shard.id);
  if (!named) {
    const bool is_needless = has_settled_slots(from, prefixes, topology) && !may_have_keys(topology, shard.id, prefixes);
    return is_needless ? boundary_after(topology) : Position{};
  }
  if (is_boundary_of_other_tags(*named, from, scope)) return replace_boundary(*named, prefixes, shard.id, topology);
  if (is_doubtful_boundary(*named, prefixes, shard, topology))
    return shard.since == 0 ? std::nullopt : std::optional(Position{});  // exact for an added shard that was still empty
  return is_boundary(*named) && had_keys_before(*named, shard, prefixes, topology) ? Position{} : named;
}

bool have_slots_moved(const Topology& before, const Topology& after) {
  return std::ranges::any_of(after.shards, [&](const ShardInfo& shard) { return shard.gained.value > before.version; });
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
  const TopologyPtr before = std::exchange(topology_, std::move(message.topology));
  learn_shards(before, out);
  empty_shards_ = shards_without_slots(*topology_);
  const bool has_moved = before && have_slots_moved(*before, *topology_);
  for (auto& [number, watch] : watches_) {
    if (!watch.placed) {
      place(number, watch);
    } else if (has_moved && (!watch.has_started || watch.began_isolated)) {
      // R32: the migration may be older than the watch, which would report the destination's changes since then.
      reopen(number, WatchNews::Kind::too_old);
    }
    watch.unbegun -= begin_in_empty_shards(number);
    watch.unbegun -= narrow_to_slots(number, watch);
    open_if_begun(number, watch, out);
  }
}

void WatchActor::learn_shards(const TopologyPtr& before, Effects& out) {
  bool has_more = false;
  for (const ShardInfo& shard : topology_->shards) {
    const auto [place, is_new] = streams_.try_emplace(shard.id, shard.id, process_, watch_rules_.whole_groups);
    ShardStream& stream = place->second;
    if (!is_new) {
      const ShardInfo& was = *before->find_shard(shard.id);
      if (was.epoch != shard.epoch || was.primary != shard.primary) stream.ask_anew();
      continue;
    }
    stream.set_connected_since(connected_since_);
    // Of a shard that is added while they watch, all concerns them.
    has_more = before != nullptr;
    for (auto& [number, watch] : watches_) {
      if (!watch.placed) continue;
      // It may have come from a node that had heard of the shard before.
      const auto named = watch.removed.extract(shard.id);
      stream.follow(number, watch.prefixes, named.empty() ? Position{} : named.mapped());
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
      if (stream->second.is_fresh(number)) --watch.unbegun;
      watch.removed[stream->first] = stream->second.position(number);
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
  watch.has_started = !watch.from.empty();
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
  const bool is_foreign =
      position_in(watch.from, kTokenMarkShard) || is_of_replaced_cluster(watch.from, *topology_);
  if (!watch.from.empty() && !is_foreign) return resume(number, watch);
  // Any boundary will do until the restart.
  for (auto& [shard, stream] : streams_) stream.follow(number, watch.prefixes, boundary_after(*topology_));
  watch.began_isolated = is_isolated();
  restart_everywhere(number, is_foreign ? std::optional(WatchNews::Kind::diverged) : std::nullopt);
}

void WatchActor::resume(std::uint64_t number, Watch& watch) {
  bool is_usable = true;
  std::set<ShardId> omitted;
  for (const ShardInfo& shard : topology_->shards) {
    const auto from = resumption(watch.from, watch.prefixes, watch.scope, shard, *topology_);
    streams_.at(shard.id).follow(number, watch.prefixes, from.value_or(Position{}));
    is_usable = is_usable && from;
    if (from == Position{} && from != position_in(watch.from, shard.id)) omitted.insert(shard.id);
  }
  for (const auto& [shard, position] : watch.from) {
    if (streams_.contains(shard) || shard == kTokenScopeShard) continue;
    watch.removed[shard] = is_boundary_of_other_tags(position, watch.from, watch.scope) ? Position{} : position;
  }
  if (!is_usable) return reopen(number, WatchNews::Kind::diverged);
  narrow_to_slots(number, watch);
  if (has_settled_slots(watch.from, watch.prefixes, *topology_)) omitted.clear();
  if (watch_rules_.ahead_reopens && may_have_skipped_migration(positions(number), omitted, *topology_))
    reopen(number, WatchNews::Kind::too_old);
}

/// M17: the watch cannot keep a migrated key's changes in order, so it continues at the newest event of every
/// shard. Each shard that it needs then reports a gap: `diverged` the gap of that name, and the others `gap`.
void WatchActor::reopen(std::uint64_t number, WatchNews::Kind gap, ShardId diverged) {
  if (!watches_.at(number).has_started) return restart_everywhere(number, std::nullopt);
  if (diverged != ShardId{}) streams_.at(diverged).restart(number, {}, WatchNews::Kind::diverged);
  restart_everywhere(number, gap);
}

/// The answers are newer than this topology, so the watch is then past the sources of all its migrations.
void WatchActor::restart_everywhere(std::uint64_t number, std::optional<WatchNews::Kind> gap) {
  Watch& watch = watches_.at(number);
  watch.unbegun = 0;
  for (auto& [shard, stream] : streams_) {
    stream.restart(number, Epoch{topology_->version}, needs_shard(number, shard) ? gap : std::nullopt);
    if (stream.is_fresh(number)) ++watch.unbegun;
  }
  watch.unbegun -= begin_in_empty_shards(number);
  watch.unbegun -= narrow_to_slots(number, watch);
}

/// False only if begin_in_empty_shards() or narrow_to_slots() starts the watch there without a question.
bool WatchActor::needs_shard(std::uint64_t number, ShardId shard) const {
  // If the token is from a newer topology, this one's boundary would take the watch back.
  const Position at = streams_.at(shard).position(number);
  if (is_pending_gap(at) ? skippable_of(at).value > topology_->version : at > boundary_after(*topology_)) return true;
  const Watch& watch = watches_.at(number);
  if (watch.scope != Position{}) return may_have_keys(*topology_, shard, watch.prefixes);
  return std::ranges::find(empty_shards_, shard) == empty_shards_.end();
}

/// Every gap passes through here.
void WatchActor::take_skip(ShardId shard, const ShardStream::Skip& skip, Effects& out) {
  Watch& watch = watches_.at(skip.watch);
  if (skip.passes_migration && watch_rules_.skip_reopens) {
    reopen(skip.watch, WatchNews::Kind::too_old, skip.gap == WatchNews::Kind::diverged ? shard : ShardId{});
  } else if (skip.gap) {
    tell_gap(skip.watch, shard, *skip.gap, out);
  } else {
    --watch.unbegun;
    if (watch.parked) streams_.at(shard).park(skip.watch);
  }
  open_if_begun(skip.watch, watch, out);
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
  if (!watch.probed && watch.scope == Position{}) return 0;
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
    if (std::erase_if(watch.scanned, is_discarded) != 0) take_skip(shard, {number, WatchNews::Kind::diverged}, out);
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
  // The scanned records may be stale, and the gap will say so.
  const auto awaits_gap = [&](const auto& one) { return is_pending_gap(one.second.position(number)); };
  if (!watch.scanned.empty() && std::ranges::any_of(streams_, awaits_gap)) return;
  watch.opened = watch.has_started = true;
  watch.scanned = {};
  catching_up_.erase(number);
  if (number == kPortWatch) return;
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

void WatchActor::handle(WatchSubscription message, TimePoint now, Effects& out) {
  Watch& watch = watches_[kPortWatch];
  watch.has_started = true;
  const bool is_changed =
      message.wanted ? watch.prefixes.insert(message.prefix).second : watch.prefixes.erase(message.prefix) != 0;
  if (watch.prefixes.empty()) return handle(CloseWatch{kPortWatch}, now, out);
  schedule_progress(now);
  if (!is_changed || !topology_) return;
  if (!watch.placed) return place(kPortWatch, watch);
  for (auto& [shard, stream] : streams_) {
    if (message.wanted) {
      stream.add_prefix(kPortWatch, message.prefix);
    } else {
      stream.remove_prefix(kPortWatch, message.prefix);
    }
  }
}

void WatchActor::handle(RegisterReach message, TimePoint now, Effects&) {
  if (message.isolated == is_isolated()) return;
  connected_since_ = watch_rules_.connected_wait ? now : TimePoint{};
  if (message.isolated) connected_since_ = kNever;
  for (auto& [shard, stream] : streams_) stream.set_connected_since(connected_since_);
}

void WatchActor::handle(peer::ChangesReply message, TimePoint now, Effects& out) {
  const ShardId shard = message.shard;
  const auto stream = streams_.find(shard);
  if (stream == streams_.end()) return;
  ShardStream::News news = stream->second.take(
      std::move(message), *topology_, now,
      [this](std::uint64_t watch, const SlotsCame& came) { return may_go_on(watch, came); });
  for (const ShardStream::Skip& skip : news.skips) take_skip(shard, skip, out);
  // The resume token must show that nothing is missing of the source, which may be removed soon.
  for (const std::uint64_t number : news.passed_move) watches_.at(number).passed_move = true;
  for (ShardStream::Told& told : news.told) tell(news, shard, told, out);
  check_scanned(news, shard, out);
  for (const std::uint64_t number : news.passed_move) {
    if (std::exchange(watches_.at(number).passed_move, false) && number != kPortWatch) tell_progress(number, out);
  }
}

/// M12: whether it has been told all that happened to those slots where they were.
bool WatchActor::may_go_on(std::uint64_t number, const SlotsCame& came) const {
  if (came.epoch.value > topology_->version) return false;  // this node does not know of it yet
  const auto stream = streams_.find(came.from);
  if (stream != streams_.end()) return stream->second.has_read(number, came.last);
  const auto& removed = watches_.at(number).removed;
  const auto there = removed.find(came.from);
  // M16: the shard was added and removed while this watch, or this node, was away.
  if (there == removed.end()) return !rules_.unseen_is_gap;
  return there->second >= came.last;
}

/// Those who wait for events of other shards. If these are gone with their shard, the watch reopens: the slots may
/// have come to that shard from any other.
void WatchActor::tend_held(Effects& out) {
  for (auto& [id, stream] : streams_) {
    for (const auto& [number, follower] : std::map(stream.held())) {
      const SlotsCame came = follower->came;
      Watch& watch = watches_.at(number);
      if (may_go_on(number, came)) {
        stream.let_go_on(number);
        if (watch.parked) stream.park(number);
      } else if (came.epoch.value <= topology_->version && !streams_.contains(came.from)) {
        watch.removed[came.from] = came.last;
        reopen(number, WatchNews::Kind::too_old);
        open_if_begun(number, watch, out);
      }
    }
  }
}

void WatchActor::tell(const ShardStream::News& news, ShardId shard, ShardStream::Told& told, Effects& out) {
  WatchNews events;
  events.watch = told.watch;
  events.shard = shard;
  events.events = std::move(told.events);
  events.owner = news.owner;
  deliver(std::move(events), out);
}

void WatchActor::tell_gap(std::uint64_t number, ShardId shard, WatchNews::Kind kind, Effects& out) {
  WatchNews gap;
  gap.watch = number;
  gap.kind = kind;
  gap.shard = shard;
  gap.shard_name = topology_->find_shard(shard)->name;
  deliver(std::move(gap), out);
}

/// Events or a gap.
void WatchActor::deliver(WatchNews news, Effects& out) {
  const std::uint64_t number = news.watch;
  if (number == kPortWatch) {
    // Without events, it stands for a gap.
    return out.send({self_.node, Role::client, {}},
                    WatchBroadcast{news.shard, std::move(news.events), std::move(news.owner)});
  }
  Watch& watch = watches_.at(number);
  ShardStream& stream = streams_.at(news.shard);
  watch.has_started = true;
  news.upto = stream.position(number);
  // M18: a client may resume from any of these ids, so they must have the other shards' positions too.
  if (watch.opened && (news.kind != WatchNews::Kind::events || watch.passed_move)) news.positions = positions(number);
  news.bytes = kEventBytes + bytes_of(news.events);
  watch.untaken += news.bytes;
  send(std::move(news), out);
  if (watch.parked) return stream.park(number);
  if (watch.untaken <= kMaxUntakenBytes) return;
  watch.parked = true;
  for (auto& [id, one] : streams_) one.park(number);
}

void WatchActor::send(WatchNews news, Effects& out) const {
  out.send({self_.node, Role::client, {}}, std::move(news));
}

void WatchActor::on_turn_end(TimePoint now, Effects& out) {
  if (now >= progress_at_) {
    find_stalled_shards(now);
    tell_progress(out);
    if (connected_since_ <= now - kWatchProgressInterval) {  // by now it has the register's topology
      for (auto& [number, watch] : watches_) watch.began_isolated = false;
    }
    progress_at_ = now + kWatchProgressInterval;
  }
  tend_held(out);
  for (auto& [id, stream] : streams_) {
    const ShardInfo& shard = *topology_->find_shard(id);
    // Without an epoch the register is still looking for what was lost, and nobody knows what is foreign.
    if (shard.epoch != Epoch{}) stream.give_up_foreign(shard.epoch, now);
    stream.ask(shard.primary, now, out);
  }
}

void WatchActor::schedule_progress(TimePoint now) {
  if (watches_.empty()) {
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
  if (is_isolated()) {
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
