// The requests that wait for a prefix. Those with the same prefix form a group, which has one watch and at
// most one atomic read in flight. It reads when the watch reports something, and not otherwise.
//
// A request is only answered from a read that began after it arrived, so waits are linearizable. It needs no
// read to start waiting if it knows the ETag that the group saw last, because the watch reports any change.
// Reads run with the node's rights: the caller must authorize each request. Only one event loop uses this.
// Each prefix belongs to one loop, so all requests of the node share its group.
// A group whose listing finds no room waits in the RoomQueue, and then reads again.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "actors/runtime/request_thread.hpp"
#include "gateway/server/coordinator/backend.hpp"
#include "gateway/server/http/kv/waiting.hpp"
#include "gateway/server/http/limits/room_queue.hpp"

namespace dkv::http {

class PrefixWaits {
 public:
  using Time = std::chrono::steady_clock::time_point;
  /// Where tend() appends what the event loop must do.
  struct Work {
    std::vector<ClusterRequest> reads;
    std::vector<std::uint64_t> cancelled_reads;
    /// Each ends a request, and has its id. Records are in Waiting::listing. Errc::repeat ends a slice.
    std::vector<rpc::Reply> replies;
  };

  struct Options {
    std::size_t loop = 0;
    std::size_t loops = 1;
    std::chrono::milliseconds read_timeout{};
    std::chrono::milliseconds queue_timeout{};
  };

  /// The references must outlive it.
  PrefixWaits(const Options& options, Backend& backend, Gate& answers, RoomQueue& queue)
      : options_(options),
        backend_(backend),
        answers_(answers),
        queue_(queue),
        last_id_(kOwnId + options.loop) {}

  /// Whether this is the id of one of its reads, watches or tickets. Any thread.
  static bool owns(std::uint64_t id) { return (id & kOwnId) != 0; }
  /// The loop of such an id.
  static std::size_t loop_of(std::uint64_t id) { return id % kMaxRequestThreads; }
  /// The loop that has this prefix's group.
  std::size_t loop_of(std::string_view prefix) const {
    return std::hash<std::string_view>()(prefix) % options_.loops;
  }

  /// `waiting` must stay valid until remove().
  void add(std::uint64_t request, std::string_view prefix, Waiting& waiting, std::uint64_t sender);
  /// These two ignore a request that has its reply.
  void remove(std::uint64_t request, std::string_view prefix);
  void on_timeout(std::uint64_t request, std::string_view prefix);

  /// Whether its group waits for room, or reads with the room that it has waited for.
  bool is_delayed(std::string_view prefix);

  /// Ignores the events themselves.
  void on_news(const WatchNews& news);
  void on_reply(rpc::Reply&& reply);
  void on_turn(RoomQueue::Turn& turn);

  /// Call once wake_at() has passed.
  void tend(Time now, Work& work);
  Time wake_at() const;

 private:
  /// Streams number their watches from 1, and the event loop its requests.
  static constexpr std::uint64_t kOwnId = std::uint64_t{1} << 63;

  struct Waiter {
    Waiting* waiting;
    std::uint64_t sender;
    std::uint64_t arrival;  // reads with a higher id may answer it
    bool is_due = false;    // its time is over
  };
  struct Seen {
    std::uint64_t read;
    Position etag;
    std::shared_ptr<const Session> session;
  };
  /// The backend's thread uses it until the read's reply.
  struct Room {
    Reservation share;
    std::size_t missing_bytes = 0;
  };
  struct Group {
    std::string prefix;
    std::map<std::uint64_t, Waiter> waiters{};
    std::optional<Seen> seen{};                   // by the last successful read
    std::uint64_t read = 0;                       // in flight
    std::shared_ptr<Room> room{};                 // of its value
    std::shared_ptr<RoomQueue::Ticket> ticket{};  // while it waits for room
    bool is_delayed = false;
    bool needs_read = false;  // one that has not begun yet
    std::uint64_t watch = 0;
    bool is_watched = false;  // the watch has opened
    bool is_stalled = false;  // it may be missing changes
    Time read_at{};           // when the last read began
    Time retry_at{};          // after a failed read
    Time poll_at{};           // until it is watched
    Time ends_at{};           // without waiters
    Time tend_at = Time::max();
  };

  std::uint64_t next_id() { return last_id_ += kMaxRequestThreads; }
  Group* find(std::string_view prefix);
  void schedule(Group& group, Time at);
  void await_room(Group& group, std::size_t bytes);
  void leave_queue(Group& group);
  void give_up_room(Group& group);
  void take_listing(Group& group, OperationResult& result, const Seen& seen);
  void take_failure(Group& group, const Error& error, std::uint64_t read);
  void reply(std::uint64_t request, const Seen& seen);
  void tend_waiters(Group& group, Time now, Work& work);
  void tend_empty(Group& group, Time now, Work& work);
  ClusterRequest begin_read(Group& group, Time now);

  const Options options_;
  Backend& backend_;
  Gate& answers_;
  RoomQueue& queue_;
  std::map<std::string, Group, std::less<>> groups_;  // by prefix
  std::unordered_map<std::uint64_t, Group*> by_id_;   // of their reads, watches and tickets
  std::set<std::pair<Time, Group*>> agenda_;
  std::vector<rpc::Reply> replies_;
  std::uint64_t last_id_;
};

}  // namespace dkv::http
