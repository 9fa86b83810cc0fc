#include "gateway/server/http/kv/prefix_waits.hpp"

#include <algorithm>

#include "actors/runtime/move_behind.hpp"
#include "gateway/server/http/kv/prefix_listing.hpp"

namespace dkv::http {

namespace {
/// A watch opens only once all shards answer. A prefix with a hash tag can change before that.
constexpr std::chrono::seconds kUnwatchedPoll{1};
constexpr std::chrono::milliseconds kFailedReadPause{200};
/// On a slow link, a watch lags for seconds before it counts as stalled. So a timeout needs a read that is
/// younger than this. Sharing it bounds the reads that many waiters cause.
constexpr std::chrono::seconds kRecentRead{1};
/// A group outlasts its last request, so that clients who come straight back cost no read.
constexpr std::chrono::seconds kGroupLinger{3};
/// Each group has a watch. With more of them than a node has connections, none lingers.
constexpr std::size_t kMaxLingeringGroups = 10'000;
}  // namespace

PrefixWaits::Group* PrefixWaits::find(std::string_view prefix) {
  const auto found = groups_.find(prefix);
  return found != groups_.end() ? &found->second : nullptr;
}

void PrefixWaits::schedule(Group& group, Time at) {
  agenda_.erase({std::exchange(group.tend_at, at), &group});
  if (at != Time::max()) agenda_.emplace(at, &group);
}

// ---- requests

void PrefixWaits::add(std::uint64_t request, std::string_view prefix, Waiting& waiting,
                      std::uint64_t sender) {
  Group& group = groups_.try_emplace(std::string(prefix), Group{std::string(prefix)}).first->second;
  group.waiters.emplace(request, Waiter{&waiting, sender, last_id_});
  group.ends_at = {};
  if (!group.seen || !waiting.is_unchanged(group.seen->etag)) group.needs_read = true;
  schedule(group, {});
}

void PrefixWaits::remove(std::uint64_t request, std::string_view prefix) {
  Group* group = find(prefix);
  if (group == nullptr) return;
  group->waiters.erase(request);
  group->ends_at = {};  // it lingers from its last answer on
  if (group->waiters.empty()) schedule(*group, {});
}

void PrefixWaits::on_timeout(std::uint64_t request, std::string_view prefix) {
  Group* group = find(prefix);
  if (group == nullptr || !group->waiters.contains(request)) return;
  Waiter& waiter = group->waiters.at(request);
  if (!waiter.waiting->is_slice && std::chrono::steady_clock::now() >= group->read_at + kRecentRead)
    waiter.arrival = last_id_;
  const bool is_current = group->is_watched && !group->is_stalled && !group->needs_read && group->read == 0;
  if (is_current && group->seen->read > waiter.arrival) {
    reply(request, *group->seen);
  } else if (is_current && waiter.waiting->is_slice) {
    replies_.push_back({request, Error{Errc::repeat, {}}});
  } else {
    waiter.is_due = true;
    if (group->read <= waiter.arrival) group->needs_read = true;
    return schedule(*group, {});
  }
  remove(request, prefix);
}

bool PrefixWaits::is_delayed(std::string_view prefix) {
  const Group* group = find(prefix);
  return group != nullptr && group->is_delayed;
}

void PrefixWaits::reply(std::uint64_t request, const Seen& seen) {
  std::vector<OperationResult> results(1);
  results.front().version = seen.etag;
  replies_.push_back({request, std::move(results), seen.session});
}

// ---- watches and reads

/// The read that follows the opening sees what happened before.
void PrefixWaits::on_news(const WatchNews& news) {
  const auto found = by_id_.find(news.watch);
  if (found == by_id_.end()) return;
  Group& group = *found->second;
  if (news.kind == WatchNews::Kind::progress) {
    group.is_stalled = news.shard != ShardId{};
    return;
  }
  if (news.kind == WatchNews::Kind::opened) group.is_watched = true;
  group.needs_read = true;
  schedule(group, {});
}

void PrefixWaits::on_reply(rpc::Reply&& reply) {
  const auto entry = by_id_.extract(reply.request_id);
  if (entry.empty()) return;  // it was cancelled
  Group& group = *entry.mapped();
  OperationResult result = std::move(results_of(std::move(reply.body), 1).front());
  group.is_delayed = false;
  if (group.room->missing_bytes != 0) {
    await_room(group, 2 * group.room->missing_bytes);  // it may grow meanwhile
  } else if (result.code == Errc::ok) {
    take_listing(group, result, group.seen.emplace(Seen{group.read, result.version, reply.session}));
  } else {
    take_failure(group, {result.code, result.message}, group.read);
  }
  group.read = 0;
  group.room.reset();
  group.poll_at = std::chrono::steady_clock::now() + kUnwatchedPoll;
  schedule(group, {});
}

/// The group takes the turn of one of its senders.
void PrefixWaits::await_room(Group& group, std::size_t bytes) {
  group.needs_read = true;
  if (group.waiters.empty()) return;
  group.is_delayed = true;
  group.ticket = std::make_shared<RoomQueue::Ticket>(RoomQueue::Request{{&answers_, bytes},
                                                                        group.waiters.begin()->second.sender,
                                                                        std::chrono::steady_clock::now(),
                                                                        options_.loop,
                                                                        next_id()});
  by_id_.emplace(group.ticket->id, &group);
  queue_.add(group.ticket);
}

void PrefixWaits::on_turn(RoomQueue::Turn& turn) {
  const auto found = by_id_.find(turn.id);
  if (found == by_id_.end()) return;
  Group& group = *found->second;
  schedule(group, {});
  if (!turn.share) return give_up_room(group);
  leave_queue(group);
  group.room = std::make_shared<Room>(Room{std::move(turn.share)});
}

void PrefixWaits::leave_queue(Group& group) {
  if (group.ticket) by_id_.erase(std::exchange(group.ticket, nullptr)->id);
}

/// Requests that still have time try again.
void PrefixWaits::give_up_room(Group& group) {
  leave_queue(group);
  group.is_delayed = false;
  take_failure(group, {Errc::overloaded, "too many large responses are being sent; retry later"}, next_id());
}

void PrefixWaits::take_listing(Group& group, OperationResult& result, const Seen& seen) {
  const auto listing = std::make_shared<PrefixListing>(
      std::move(result.value), std::shared_ptr<const Reservation>(group.room, &group.room->share), answers_);
  std::erase_if(group.waiters, [&](const auto& one) {
    const auto& [request, waiter] = one;
    const bool is_unchanged = waiter.waiting->is_unchanged(seen.etag);
    if (is_unchanged && !waiter.is_due) return false;
    if (seen.read <= waiter.arrival) {
      group.needs_read = true;
      return false;
    }
    if (!is_unchanged) waiter.waiting->listing = listing;
    reply(request, seen);
    return true;
  });
}

void PrefixWaits::take_failure(Group& group, const Error& error, std::uint64_t read) {
  const bool may_pass = error.code == Errc::unavailable || error.code == Errc::overloaded;
  group.needs_read = true;
  if (may_pass) group.retry_at = std::chrono::steady_clock::now() + kFailedReadPause;
  std::erase_if(group.waiters, [&](const auto& one) {
    const auto& [request, waiter] = one;
    if (read <= waiter.arrival || (may_pass && !waiter.is_due)) return false;
    replies_.push_back({request, error});
    return true;
  });
}

// ---- time

PrefixWaits::Time PrefixWaits::wake_at() const {
  if (!replies_.empty()) return {};
  return agenda_.empty() ? Time::max() : agenda_.begin()->first;
}

void PrefixWaits::tend(Time now, Work& work) {
  while (!agenda_.empty() && agenda_.begin()->first <= now) {
    Group& group = *agenda_.begin()->second;
    schedule(group, Time::max());
    group.waiters.empty() ? tend_empty(group, now, work) : tend_waiters(group, now, work);
  }
  move_behind(work.replies, replies_);
}

void PrefixWaits::tend_waiters(Group& group, Time now, Work& work) {
  if (group.read != 0) return;
  if (group.ticket) {
    const Time gives_up_at = group.ticket->since + options_.queue_timeout;
    if (now >= gives_up_at) give_up_room(group);
    return schedule(group, gives_up_at);
  }
  if (!group.needs_read && group.watch == 0) {
    group.watch = next_id();
    by_id_.emplace(group.watch, &group);
    backend_.tell_watcher(OpenWatch{group.watch, {group.prefix}, {}});
  }
  const Time read_at = group.needs_read ? group.retry_at : group.is_watched ? Time::max() : group.poll_at;
  if (now < read_at) return schedule(group, read_at);
  work.reads.push_back(begin_read(group, now));
}

void PrefixWaits::tend_empty(Group& group, Time now, Work& work) {
  if (group.read != 0) {
    work.cancelled_reads.push_back(group.read);
    by_id_.erase(std::exchange(group.read, 0));
    group.needs_read = true;
  }
  leave_queue(group);
  group.room.reset();
  group.is_delayed = false;
  if (group.ends_at == Time{}) group.ends_at = now + kGroupLinger;
  if (group.watch != 0) {
    if (now < group.ends_at && groups_.size() * options_.loops <= kMaxLingeringGroups)
      return schedule(group, group.ends_at);
    backend_.tell_watcher(CloseWatch{group.watch});
    by_id_.erase(group.watch);
  }
  groups_.erase(groups_.find(group.prefix));
}

ClusterRequest PrefixWaits::begin_read(Group& group, Time now) {
  group.needs_read = false;
  group.read = next_id();
  group.read_at = now;
  if (!group.room) group.room = std::make_shared<Room>();
  by_id_.emplace(group.read, &group);
  const auto prefix = std::make_shared<const std::string>(group.prefix);
  ClusterRequest call{std::make_unique<Call>()};
  rpc::Request& request = call.call->request;
  request.request_id = group.read;
  request.atomic = true;
  request.operations.push_back({.key = *prefix, .value = {}, .is_prefix = true});
  request.owner = prefix;
  request.session = std::make_shared<const Session>();  // for the requests that have one
  call.call->origin.sender = group.waiters.begin()->second.sender;
  call.deadline = now + options_.read_timeout;
  call.reserve_value = [room = group.room, gate = &answers_,
                        sender = group.waiters.begin()->second.sender](std::size_t bytes) {
    if (bytes > kSmallBytes && !gate->reserve(room->share, sender, bytes)) room->missing_bytes = bytes;
    return room->missing_bytes == 0;
  };
  call.is_for_waits = true;
  return call;
}

}  // namespace dkv::http
