// The one place where clients' requests wait, on a primary and on a replica. A waiting request has had no
// effect, and is checked again from the start when it is woken. See README.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "actors/reply.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/disk_reads.hpp"
#include "actors/store/memory_share.hpp"

namespace dkv {

class KeyLock;
class QueuePosition;

/// Owns a call while a shard has not answered it, and adds what the call waits for.
struct ShardCall : CallPtr {
  explicit ShardCall(CallPtr&& call) : CallPtr(std::move(call)) {}

  /// Empty if the sender awaits each reply, or has asked to wait, which must delay no other request.
  std::string_view connection() const {
    return get()->request.wait ? std::string_view() : get()->origin.connection;
  }

  DiskWait disk;
  std::shared_ptr<KeyLock> lock;     // its position in the queue for locked keys, once it has met one
  bool has_waited_for_room = false;  // see WaitReason::transaction_room
  std::uint64_t noted_versions = 0;  // see overtaken_writes.hpp; 0: none
  // Of a request with rpc::Wait:
  TimePoint waits_since = kNever;           // on this primary
  std::shared_ptr<QueuePosition> position;  // among the puts that wait for its key
};

/// Each has a row in kWaitPolicies, in admission_queue.cpp.
enum class WaitReason : std::uint8_t {
  disk,
  slot_hold,
  session,
  lock,
  transaction,
  reply_room,
  quota,
  transaction_room,
  change
};
inline constexpr std::size_t kWaitReasons = static_cast<std::size_t>(WaitReason::change) + 1;

struct WaitFor {
  WaitReason reason{};
  std::uint64_t subject = 0;  ///< what wake() selects by, such as a log position
  TimePoint until = kNever;   ///< it runs again then; only for a reason without a deadline
  bool is_stuck = false;  ///< it will be long, so it is refused as soon as another request waits behind it
};

/// The role that runs the requests. Of the queue's non-const functions, it may call only wake() from here.
class RequestHandler {
 public:
  virtual ~RequestHandler() = default;

  /// Requests the call's pages. False if that leaves call.disk pending.
  virtual bool prepare(ShardCall& call, TimePoint now) = 0;
  /// Either takes the call and returns nothing, or says why it must wait, and has had no effect.
  virtual std::optional<WaitFor> run(ShardCall& call, TimePoint now, Effects& out) = 0;
  /// The reply to a request that has passed its deadline, or found the queue full.
  virtual rpc::Reply refusal(const rpc::Request& request, WaitReason, Error error) const {
    return {request.request_id, std::move(error)};
  }
};

class AdmissionQueue {
 public:
  using Condition = std::function<bool(const ShardCall&)>;

  /// `share.waiting` caps `max_bytes`. It and `handler` must outlive the queue. `keeps_order` is R26.
  AdmissionQueue(NodeId node, RequestHandler& handler, std::size_t max_bytes, const MemoryShare& share,
                 SafetyRule keeps_order = {})
      : node_(node),
        handler_(handler),
        max_bytes_(max_bytes),
        ceiling_(share.waiting),
        backlog_(share.backlog),
        keeps_order_(keeps_order) {}

  /// Runs the call at once, or makes it wait. One that does not wait costs no allocation here.
  void submit(ShardCall&& call, TimePoint now, Effects& out) {
    if (const auto wait = attempt(call, ++last_number_, now, out))
      add(call, last_number_, *wait, now, now, out);
  }

  /// Wakes the requests with this reason, and a subject from `first` to `last`, that meet `is_ready`. It
  /// visits no others.
  void wake(WaitReason reason, std::uint64_t first, std::uint64_t last, const Condition& is_ready);
  void wake(WaitReason reason, std::uint64_t subject) {
    wake(reason, subject, subject, [](const ShardCall&) { return true; });
  }
  /// Call after the copy has handled the message.
  void on_pages_loaded(const PagesLoaded& message);
  /// Runs all requests with this reason now, so that no new request passes them. If the reason blocks
  /// connections, it runs the oldest ones, and wakes the others.
  void release(WaitReason reason, TimePoint now, Effects& out);
  /// Runs the oldest request that waits for this reason, which must not block connections. False: there is
  /// none.
  bool run_oldest(WaitReason reason, TimePoint now, Effects& out);
  /// Call at the end of each turn. Runs a bounded share of the woken requests, and refuses overdue ones.
  void resume(TimePoint now, Effects& out);
  /// When resume() has work.
  TimePoint wake_at() const;
  std::size_t count(WaitReason reason) const { return counts_[static_cast<std::size_t>(reason)]; }

  /// Answers `unavailable` to the requests that block their connections.
  void refuse_blocking(const std::string& reason, Effects& out);
  /// The same for all requests.
  void refuse_all(const std::string& reason, Effects& out);

 private:
  using Ticket = std::uint64_t;  // names one wait; a later wait has a higher one
  /// A connection and 0. A request that is in no order has a line of its own, with its ticket.
  using LineName = std::pair<std::string, Ticket>;
  /// Lets a line be found without a copy of its name.
  struct LineOrder {
    using is_transparent = void;
    using View = std::pair<std::string_view, Ticket>;
    bool operator()(const View& left, const View& right) const { return left < right; }
  };
  struct Waiter {
    ShardCall call;
    std::uint64_t arrival;  // 0: it has left its connection's order
    WaitFor wait;
    TimePoint since;  // of its first wait
    TimePoint deadline;
    std::size_t bytes;
    std::optional<LineName> line{};  // set if it blocks its connection
    bool is_asleep = false;
    bool is_overdue = false;
    TimePoint traced_until{};
    Reservation holding{};  // of change_bytes_
  };

  std::optional<WaitFor> attempt(ShardCall& call, std::uint64_t arrival, TimePoint now, Effects& out);
  void add(ShardCall& call, std::uint64_t arrival, WaitFor wait, TimePoint since, TimePoint now,
           Effects& out);
  bool is_full(WaitReason reason) const;
  bool displace_waits(const ShardCall& call, std::size_t bytes, Effects& out);
  void set_bytes(std::size_t bytes);
  Waiter remove(Ticket ticket);
  void sleep(Ticket ticket);
  void rouse(Ticket ticket);
  void hurry_first(const std::map<std::uint64_t, Ticket>& line);
  static void trace_wait(Waiter& waiter, TimePoint now);
  void retry(Ticket ticket, TimePoint now, Effects& out);
  void resume_lines(TimePoint now, Effects& out);
  void resume_parked(TimePoint now, Effects& out);
  void refuse(Ticket ticket, const std::string& reason, Effects& out);

  NodeId node_;
  RequestHandler& handler_;
  std::size_t max_bytes_;
  const Ceiling& ceiling_;
  Reservation backlog_;  // what waits beyond that
  SafetyRule keeps_order_;

  std::map<Ticket, Waiter> waiters_;
  std::uint64_t last_number_ = 0;  // of arrivals and tickets
  std::size_t bytes_ = 0;
  std::array<std::size_t, kWaitReasons> counts_{};
  std::set<std::tuple<WaitReason, std::uint64_t, Ticket>> asleep_;  // by reason and subject
  std::set<std::pair<TimePoint, Ticket>> deadlines_;                // of those asleep
  std::set<Ticket> woken_;                                          // those that are in no line

  // Who holds the waits for a change.
  BudgetPtr change_bytes_ = make_budget();
  std::set<std::pair<SenderId, Ticket>> change_tickets_;

  std::map<LineName, std::map<std::uint64_t, Ticket>, LineOrder> lines_;  // each by arrival
  std::set<LineName> ready_lines_;                                        // their first request may be awake
  LineName last_resumed_;                                                 // lines take turns
  bool are_lines_due_ = false;
};

}  // namespace dkv
