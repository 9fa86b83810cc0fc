#include "actors/watch/shard_stream.hpp"

#include <algorithm>

#include "messages/limits.hpp"

namespace dkv {

namespace {
// Questions for one shard under way at once. The more, the more often the same part of a log is read.
constexpr std::size_t kMaxCursors = 8;
// A primary answers within a second, whatever happens. Past this, the question or its answer is lost.
constexpr Duration kAnswerTimeout = 2s;
// Who is asked is no primary (yet), or has no room.
constexpr Duration kRefusedPause = 50ms;
// After so many, a cursor asks for all keys once. Otherwise a stream of new prefixes could stop it.
constexpr int kMaxDroppedQuestions = 2;
// A primary refuses who has seen a later epoch than its own. In this time every node that is not cut off has
// heard of the newest.
constexpr Duration kForeignPatience = 10s;

bool has_begun(const Follower& follower) {
  return follower.state != Follower::State::fresh && follower.state != Follower::State::asleep;
}

/// `clock_ms` is the shard's time, or 0 if the primary did not report it.
WatchedEvent watched_event(Position at, const Event& event, const UserWrite& write, std::uint64_t clock_ms) {
  WatchedEvent watched{at, write.type, write.key, write.value, write.content_type, write.lease_ttl_ms};
  if (event.type == EventType::remove) {
    watched.expired = event.expires_ms == kExpired;
  } else if (event.expires_ms != 0 && clock_ms != 0) {
    watched.ttl_ms = event.expires_ms - std::min(event.expires_ms - 1, clock_ms);
  }
  return watched;
}
}  // namespace

bool may_have_keys(const Topology& topology, ShardId shard, const std::set<std::string>& prefixes) {
  return std::ranges::any_of(prefixes, [&](const std::string& prefix) {
    const auto slot = slot_of_prefix(prefix);
    return slot ? topology.slots[slot->value] == shard
                : std::ranges::find(topology.slots, shard) != topology.slots.end();
  });
}

bool had_keys_before(Position boundary, const ShardInfo& shard, const std::set<std::string>& prefixes,
                     const Topology& topology) {
  return boundary <= boundary_after(topology) && shard.gained < boundary.epoch &&
         may_have_keys(topology, shard.id, prefixes);
}

void ShardStream::follow(std::uint64_t watch, std::set<std::string> prefixes, Position from) {
  const auto [place, is_new] = followers_.emplace(watch, Follower{watch, std::move(prefixes)});
  DKV_ASSERT(is_new);
  if (is_pending_gap(from)) return restart(watch, skippable_of(from), WatchNews::Kind::too_old);
  if (is_boundary(from)) return begin_at(watch, from);
  this->place(place->second, from);
}

void ShardStream::restart(std::uint64_t watch, Epoch skippable, std::optional<WatchNews::Kind> gap) {
  Follower& follower = followers_.at(watch);
  remove_from_place(follower);  // an answer that is under way is too old
  follower.state = Follower::State::fresh;
  follower.from = follower.boundary = {};
  follower.ahead_since = kNever;
  follower.skippable = skippable;
  if (!gap || follower.lost != WatchNews::Kind::diverged) follower.lost = gap;
  fresh_.emplace(watch, &follower);
}

void ShardStream::leave(std::uint64_t watch) {
  const auto found = followers_.find(watch);
  if (found == followers_.end()) return;
  remove_from_place(found->second);
  if (found->second.is_in_filter) {
    for (const std::string& prefix : found->second.prefixes) filter_.remove(prefix);
  }
  followers_.erase(found);
}

void ShardStream::add_prefix(std::uint64_t watch, const std::string& prefix) {
  Follower& follower = followers_.at(watch);
  if (!follower.prefixes.insert(prefix).second) return;
  if (follower.is_in_filter) add_to_filter(prefix);
  if (follower.state == Follower::State::following) cursors_.at(follower.cursor).index.add(prefix, &follower);
}

void ShardStream::remove_prefix(std::uint64_t watch, const std::string& prefix) {
  Follower& follower = followers_.at(watch);
  if (follower.prefixes.erase(prefix) == 0) return;
  if (follower.is_in_filter) filter_.remove(prefix);
  if (follower.state == Follower::State::following)
    cursors_.at(follower.cursor).index.remove(prefix, &follower);
}

void ShardStream::park(std::uint64_t watch) {
  Follower& follower = followers_.at(watch);
  // One that has not begun, or is held, is told nothing.
  if (!has_begun(follower) || follower.state == Follower::State::held) return;
  follower.from = read_upto(follower);
  remove_from_place(follower);
  follower.state = Follower::State::parked;
}

void ShardStream::resume(std::uint64_t watch) {
  Follower& follower = followers_.at(watch);
  if (follower.state == Follower::State::parked) place(follower, follower.from);
}

Position ShardStream::position(std::uint64_t watch) const {
  const Follower& follower = followers_.at(watch);
  if (follower.lost) return pending_gap(follower.skippable);
  return std::max(read_upto(follower), follower.boundary);
}

/// A volatile shard that restarts empty loses events, and its new log still names its last migration. Two such
/// shards that have exchanged slots would otherwise wait for each other.
bool ShardStream::has_read(std::uint64_t watch, Position last) const {
  const Follower& follower = followers_.at(watch);
  return position(watch) >= last || (follower.state == Follower::State::held && last.epoch < follower.next_epoch);
}

Position ShardStream::read_upto(const Follower& follower) const {
  return follower.state == Follower::State::following ? cursors_.at(follower.cursor).at : follower.from;
}

bool ShardStream::is_fresh(std::uint64_t watch) const {
  const Follower& follower = followers_.at(watch);
  return follower.state == Follower::State::fresh && !follower.lost && follower.boundary == Position{};
}

void ShardStream::begin_at(std::uint64_t watch, Position boundary) {
  Follower& follower = followers_.at(watch);
  follower.boundary = boundary;
  remove_from_place(follower);  // an answer that is under way may be older than the boundary
  fresh_.emplace(watch, &follower);
}

void ShardStream::sleep_or_wake(std::uint64_t watch, bool has_its_slots, const Topology& topology) {
  Follower& follower = followers_.at(watch);
  if (has_begun(follower) || follower.lost || follower.boundary == Position{}) return;
  const bool sleeps = !has_its_slots && topology.find_shard(shard_)->gained < follower.boundary.epoch &&
                      follower.boundary <= boundary_after(topology);
  if (sleeps) {
    remove_from_place(follower);
    follower.state = Follower::State::asleep;
    follower.boundary = boundary_after(topology);  // M12: it is past all that a migration can wait for
  } else if (follower.state == Follower::State::asleep) {
    follower.state = Follower::State::fresh;
    fresh_.emplace(watch, &follower);
  }
}

/// An answer that is under way may lack the prefix's events.
void ShardStream::add_to_filter(const std::string& prefix) {
  filter_.add(prefix);
  for (auto& [number, cursor] : cursors_) {
    Question& question = cursor.question;
    if (question.prefixes && !has_any_prefix(prefix, *question.prefixes))
      question = {.dropped = question.dropped + 1};
  }
}

/// At the cursor that is there, or until one is.
void ShardStream::place(Follower& follower, Position at) {
  if (!std::exchange(follower.is_in_filter, true)) {
    for (const std::string& prefix : follower.prefixes) add_to_filter(prefix);
  }
  for (auto& [number, cursor] : cursors_) {
    if (cursor.at == at) return join(follower, number, cursor);
  }
  follower.state = Follower::State::waiting;
  follower.from = at;
  waiting_.emplace(at, &follower);
}

void ShardStream::join(Follower& follower, std::uint64_t number, Cursor& cursor) {
  follower.state = Follower::State::following;
  follower.cursor = number;
  cursor.followers.emplace(follower.watch, &follower);
  for (const std::string& prefix : follower.prefixes) cursor.index.add(prefix, &follower);
}

void ShardStream::remove_from_place(Follower& follower) {
  switch (follower.state) {
    case Follower::State::fresh:
      fresh_.erase(follower.watch);
      if (asked_fresh_.erase(follower.watch) != 0 && asked_fresh_.empty()) fresh_question_ = {};
      break;
    case Follower::State::waiting: {
      auto [at, end] = waiting_.equal_range(follower.from);
      waiting_.erase(std::find_if(at, end, [&](const auto& one) { return one.second == &follower; }));
      break;
    }
    case Follower::State::following: {
      const auto cursor = cursors_.find(follower.cursor);
      for (const std::string& prefix : follower.prefixes) cursor->second.index.remove(prefix, &follower);
      cursor->second.followers.erase(follower.watch);
      if (cursor->second.followers.empty()) cursors_.erase(cursor);
      break;
    }
    case Follower::State::held:
      held_.erase(follower.watch);
      break;
    case Follower::State::asleep:
    case Follower::State::parked:
      break;
  }
}

// ---- questions

void ShardStream::ask_anew() {
  fresh_question_ = {};
  for (auto& [number, cursor] : cursors_) cursor.question = {};
}

/// R32: an isolated node cannot learn of the epoch that it waits for.
bool ShardStream::has_waited_for_topology(TimePoint since, TimePoint now) const {
  return std::max(since, connected_since_) <= now - kForeignPatience;
}

void ShardStream::give_up_foreign(Epoch newest, TimePoint now) {
  const auto foreign = std::find_if(cursors_.begin(), cursors_.end(), [&](const auto& one) {
    return one.second.at.epoch > newest && has_waited_for_topology(one.second.refused_since, now);
  });
  if (foreign == cursors_.end()) return;
  for (const auto& [watch, follower] : Followers(foreign->second.followers))
    restart(watch, {}, WatchNews::Kind::diverged);
}

void ShardStream::ask(NodeId primary, TimePoint now, Effects& out) {
  begin_cursors();
  for (auto& [number, cursor] : cursors_) {
    const Position from = cursor.at == Position{} ? peer::kBeginning : cursor.at;
    Question& question = cursor.question;
    if (question.request == 0 && now >= question.at && question.dropped < kMaxDroppedQuestions)
      question.prefixes = filter_.prefixes();
    ask_due(question, from, primary, now, out);
  }
  // Who has come while this was asked waits for the next: what it shall not miss may have happened since.
  if (asked_fresh_.empty()) asked_fresh_.swap(fresh_);
  if (!asked_fresh_.empty()) ask_due(fresh_question_, {}, primary, now, out);
  if (cursors_.empty() && asked_fresh_.empty()) unanswered_since_ = kNever;
}

void ShardStream::ask_due(Question& question, Position from, NodeId primary, TimePoint now, Effects& out) {
  if (now < question.at) return;
  unanswered_since_ = std::min(unanswered_since_, now);
  // The same question again, if an answer takes long: then it counts.
  if (question.request == 0) question.request = ++last_request_;
  question.at = now + kAnswerTimeout;
  peer::ChangesRequest request{shard_, process_, question.request, from, kMaxChangesBytes};
  if (question.prefixes) request.prefixes = *question.prefixes;
  out.send({primary, Role::member, shard_}, std::move(request));
}

/// For those who are furthest behind.
void ShardStream::begin_cursors() {
  while (!waiting_.empty() && cursors_.size() < kMaxCursors) {
    const Position at = waiting_.begin()->first;
    const std::uint64_t number = ++last_cursor_;
    Cursor& cursor = cursors_[number];
    cursor.at = at;
    let_join(cursor, number);
  }
}

TimePoint ShardStream::wake_at() const {
  TimePoint wake = kNever;
  for (const auto& [number, cursor] : cursors_) wake = std::min(wake, cursor.question.at);
  if (!asked_fresh_.empty() || !fresh_.empty()) wake = std::min(wake, fresh_question_.at);
  return wake;
}

bool ShardStream::is_stalled(TimePoint now) const { return unanswered_since_ < now - kAnswerTimeout; }

// ---- answers

ShardStream::News ShardStream::take(peer::ChangesReply reply, const Topology& topology, TimePoint now,
                                    const MayGoOn& may_go_on) {
  News news;
  if (reply.process != process_ || reply.request == 0) return news;
  // M17: an epoch that this node has not heard of may have begun with a migration.
  const bool skips = reply.request == fresh_question_.request || reply.outcome != peer::PullOutcome::ok;
  if (skips && reply.upto.epoch.value > topology.version) reply.outcome = peer::PullOutcome::refused;
  if (reply.outcome != peer::PullOutcome::refused) unanswered_since_ = kNever;
  if (reply.request == fresh_question_.request) {
    begin_fresh(reply, topology, now, news);
    return news;
  }
  const auto cursor = std::find_if(cursors_.begin(), cursors_.end(), [&](const auto& one) {
    return one.second.question.request == reply.request;
  });
  if (cursor == cursors_.end()) return news;  // late, or of a cursor that is no more
  const bool is_filtered = std::exchange(cursor->second.question, {}).prefixes != nullptr;
  if (reply.outcome != peer::PullOutcome::refused) cursor->second.refused_since = kNever;
  switch (reply.outcome) {
    case peer::PullOutcome::ok:
      go_through(cursor, std::move(reply), is_filtered, now, may_go_on, news);
      break;
    case peer::PullOutcome::refused:
      cursor->second.question.at = now + kRefusedPause;
      cursor->second.refused_since = std::min(cursor->second.refused_since, now);
      break;
    case peer::PullOutcome::too_old:
    case peer::PullOutcome::diverged:
      skip(cursor, reply, topology, news);
      break;
  }
  for (const Told& told : news.told) followers_.at(told.watch).told = 0;
  return news;
}

void ShardStream::begin_fresh(const peer::ChangesReply& reply, const Topology& topology, TimePoint now,
                              News& news) {
  fresh_question_ = {};
  if (reply.outcome != peer::PullOutcome::ok) {
    fresh_question_.at = now + kRefusedPause;
    return;
  }
  for (const auto& [watch, follower] : std::exchange(asked_fresh_, {})) {
    if (follower->boundary != Position{}) {
      leave_boundary(*follower, reply.upto, topology, now);
      continue;
    }
    place(*follower, reply.upto);
    news.skips.push_back({watch, std::exchange(follower->lost, std::nullopt),
                          passes_migration(follower->skippable, reply.upto, topology)});
  }
}

/// Whether the shard may have gained slots after the epoch `skippable`, and up to `upto`.
bool ShardStream::passes_migration(Epoch skippable, Position upto, const Topology& topology) const {
  return std::min(topology.find_shard(shard_)->gained, upto.epoch) > skippable;
}

/// If the shard may have got slots since the boundary, its log is read from there.
void ShardStream::leave_boundary(Follower& follower, Position newest, const Topology& topology,
                                 TimePoint now) {
  if (follower.boundary > boundary_after(topology)) {
    follower.ahead_since = std::min(follower.ahead_since, now);
    if (has_waited_for_topology(follower.ahead_since, now)) restart(follower.watch, {}, WatchNews::Kind::diverged);
    fresh_.emplace(follower.watch, &follower);
    fresh_question_.at = now + kRefusedPause;
    return;
  }
  const ShardInfo& shard = *topology.find_shard(shard_);
  if (had_keys_before(follower.boundary, shard, follower.prefixes, topology)) {
    follower.boundary = {};
    return place(follower, {});
  }
  const bool got_no_slots = shard.gained < follower.boundary.epoch && newest.epoch <= shard.epoch;
  if (newest > follower.boundary && !got_no_slots)
    return place(follower, follower.boundary);
  follower.boundary = {};
  place(follower, newest);
}

/// What lies between is lost for those who are here, and that is what they are told.
void ShardStream::skip(Cursors::iterator cursor, const peer::ChangesReply& reply, const Topology& topology,
                       News& news) {
  const auto gap =
      reply.outcome == peer::PullOutcome::too_old ? WatchNews::Kind::too_old : WatchNews::Kind::diverged;
  for (const auto& [watch, follower] : cursor->second.followers) {
    const Position at = position(watch);
    const Epoch entered = is_boundary(at) ? Epoch{at.epoch.value - 1} : at.epoch;
    news.skips.push_back({watch, gap, passes_migration(entered, reply.upto, topology)});
  }
  cursor->second.at = reply.upto;
  let_join(cursor->second, cursor->first);
  meet(cursor);
}

/// A filter splits frames, so only the end of the answer is known to end a batch. If the cursor merges into
/// another one, that one therefore takes the rest.
void ShardStream::go_through(Cursors::iterator cursor, peer::ChangesReply reply, bool is_filtered,
                             TimePoint now, const MayGoOn& may_go_on, News& news) {
  news.owner = std::make_shared<const std::string>(std::move(reply.frames));
  const std::uint64_t asker = cursor->first;
  bool fits = true;
  bool goes_on = true;
  const auto take_frame = [&](const FrameView& frame) {
    Position& at = cursor->second.at;
    if (is_boundary(at) && frame.prev < at && at.epoch <= frame.epoch) at = frame.prev;
    if (is_filtered) cursor = pass_unwanted(cursor, frame.prev);
    if (!hold_back(cursor, frame, may_go_on, news)) return false;
    fits = go_through(cursor->second, cursor->first, frame, reply.clock_ms, news);
    if (fits) cursor = meet(cursor);
    return fits && (whole_groups_ || cursor->first == asker);
  };
  const auto decoded = for_each_frame(*news.owner, shard_, decode_frame,
                                      [&](const FrameView& frame) { return goes_on = take_frame(frame); });
  // No primary says so. Ask again, but not at once.
  if (!decoded || !fits) {
    cursor->second.question.at = now + kRefusedPause;
  } else if (is_filtered && goes_on) {
    pass_unwanted(cursor, reply.upto);
  }
}

/// Moves past events that the primary has left out, which are all of one epoch. Returns as meet() does.
ShardStream::Cursors::iterator ShardStream::pass_unwanted(Cursors::iterator cursor, Position upto) {
  while (cursor->second.at.epoch == upto.epoch && cursor->second.at < upto) {
    Position& at = cursor->second.at;
    Position next = upto;
    if (const auto waiting = waiting_.upper_bound(at); waiting != waiting_.end())
      next = std::min(next, waiting->first);
    for (const auto& [number, other] : cursors_) {
      if (other.at > at) next = std::min(next, other.at);
    }
    at = next;
    cursor->second.question = {};  // it was asked from the old position
    let_join(cursor->second, cursor->first);
    cursor = meet(cursor);
  }
  return cursor;
}

/// Before an epoch that began with slots of another shard, those wait who have not been told all that
/// happened to these there (M12). False: all do, and the cursor is no more.
bool ShardStream::hold_back(Cursors::iterator cursor, const FrameView& frame, const MayGoOn& may_go_on,
                            News& news) {
  const auto came = slots_came_in(frame);
  if (!came || came->epoch <= cursor->second.at.epoch) return true;  // an older epoch has said so
  std::vector<Follower*> early;
  for (const auto& [watch, follower] : cursor->second.followers) {
    if (came->epoch < follower->boundary.epoch) continue;
    if (may_go_on(watch, *came)) {
      news.passed_move.push_back(watch);
    } else {
      early.push_back(follower);
    }
  }
  const bool are_all = early.size() == cursor->second.followers.size();
  const Epoch next_epoch = frame.prev == cursor->second.at ? frame.epoch : Epoch{};
  for (Follower* follower : early) hold(*follower, *came, next_epoch);
  return !are_all;
}

void ShardStream::hold(Follower& follower, const SlotsCame& came, Epoch next_epoch) {
  follower.from = read_upto(follower);
  remove_from_place(follower);
  follower.state = Follower::State::held;
  follower.came = came;
  follower.next_epoch = next_epoch;
  held_.emplace(follower.watch, &follower);
}

void ShardStream::let_go_on(std::uint64_t watch) {
  Follower& follower = followers_.at(watch);
  held_.erase(watch);
  place(follower, follower.from);
}

/// False when the frame does not follow where the cursor is.
bool ShardStream::go_through(Cursor& cursor, std::uint64_t number, const FrameView& frame,
                             std::uint64_t clock_ms, News& news) {
  const bool is_within = frame.prev.seq < cursor.at.seq && frame.epoch == cursor.at.epoch;
  if (frame.prev != cursor.at && !is_within) return false;
  cursor.question = {};  // it was asked from the old position
  if (frame.prev.epoch != frame.epoch) news.epoch_changes.emplace_back(frame.prev, frame.after(1));
  Position at = frame.prev;
  for (std::size_t index = 0; index < frame.events.size(); ++index) {
    at = {frame.epoch, Seq{at.seq.value + 1}};
    if (at.seq <= cursor.at.seq) continue;
    cursor.at = at;
    if (const auto write = user_write(frame, index)) {
      cursor.index.visit(write->key, [&](Follower* follower) {
        if (frame.epoch < follower->boundary.epoch) return;
        if (follower->told == 0) {
          news.told.push_back({follower->watch, {}});
          follower->told = news.told.size();
        }
        std::vector<WatchedEvent>& events = news.told[follower->told - 1].events;
        // By another of its prefixes it has it already.
        if (!events.empty() && events.back().position == at) return;
        events.push_back(watched_event(at, frame.events[index], *write, clock_ms));
      });
    }
    if (!waiting_.empty()) let_join(cursor, number);
  }
  return true;
}

/// Those who wait for one to come where it is now.
void ShardStream::let_join(Cursor& cursor, std::uint64_t number) {
  const auto [begin, end] = waiting_.equal_range(cursor.at);
  for (auto one = begin; one != end; ++one) join(*one->second, number, cursor);
  waiting_.erase(begin, end);
}

/// Merges it with another cursor at its position, if there is one. Returns the one that remains.
ShardStream::Cursors::iterator ShardStream::meet(Cursors::iterator cursor) {
  for (auto other = cursors_.begin(); other != cursors_.end(); ++other) {
    if (other == cursor || other->second.at != cursor->second.at) continue;
    if (other->second.followers.size() >= cursor->second.followers.size()) {
      merge(cursor, other);
      return other;
    }
    merge(other, cursor);
    break;  // two others are never in one place
  }
  return cursor;
}

void ShardStream::merge(Cursors::iterator from, Cursors::iterator into) {
  for (const auto& [watch, follower] : from->second.followers) join(*follower, into->first, into->second);
  cursors_.erase(from);
}

}  // namespace dkv
