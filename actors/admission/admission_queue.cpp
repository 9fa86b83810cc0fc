#include "actors/admission/admission_queue.hpp"

#include <algorithm>
#include <iterator>
#include <vector>

#include "actors/flow/price.hpp"
#include "messages/forwarding.hpp"

namespace dkv {

namespace {
/// What a waiting request means for the later ones of its connection (R26).
enum class ConnectionOrder : std::uint8_t {
  blocks,  // they wait behind it
  yields,  // they pass it; once woken, it goes before those that still wait
  leaves,  // they pass it, for good
};

struct WaitPolicy {
  const char* awaited;  // in error messages
  Stage stage;          // in the slow-request log
  ConnectionOrder order;
  std::optional<std::chrono::milliseconds> patience;
  std::size_t max_requests = SIZE_MAX;
  std::optional<std::chrono::milliseconds> patience_of_others{};  // applies while requests wait behind it
  std::size_t budget_divisor = 1;  // it is refused once this part of the byte budget is used
};

/// By WaitReason.
constexpr std::array<WaitPolicy, kWaitReasons> kWaitPolicies{{
    // The gateway gives up after 5 s, so the client may have moved on.
    {"the disk", Stage::disk_read, ConnectionOrder::blocks, 5s},
    // The hold has its own time limit (M3).
    {"a migration", Stage::migration, ConnectionOrder::yields, std::nullopt},
    // What a session has seen normally arrives with the next frame or heartbeat.
    {"replication", Stage::session, ConnectionOrder::leaves, 200ms, 1024},
    // A key stays locked while its transaction's home is down, which must not stop a whole connection.
    {"a key that a transaction has locked", Stage::lock, ConnectionOrder::blocks, 2s, SIZE_MAX, 100ms},
    // The first attempt is answered within 4 s.
    {"an earlier attempt with the same idempotency key", Stage::transaction, ConnectionOrder::leaves, 4s},
    // Replies normally leave with the next commit. Clients try again after a refusal.
    {"earlier replies to leave", Stage::queue, ConnectionOrder::blocks, 1s},
    // A silent node is given up after 2 s.
    {"a quota's count or eviction", Stage::throttle, ConnectionOrder::blocks, 4s},
    // A transaction keeps no order with other requests. It may then run for 2 s, and the gateway waits for 5.
    {"earlier transactions to finish", Stage::queue, ConnectionOrder::leaves, 3s},
    // Clients repeat these for hours, so they must leave room for the others.
    {"a key to change", Stage::queue, ConnectionOrder::leaves, std::nullopt, SIZE_MAX, std::nullopt, 2},
}};

// A turn resumes about so many operations, because new requests wait until it ends.
constexpr std::size_t kResumedPerTurn = 2048;
// An operation that has waited for the disk counts as so many. Those that only stood behind it must drain
// fast, or a pipelining client would keep its line filled for ever after a single miss.
constexpr std::size_t kColdOperationCost = 32;

// Of the requests that block their connections, release() runs about so many bytes itself.
constexpr std::size_t kReleasedBytes = std::size_t{1} << 20;

// A shorter wait is not worth a trace.
constexpr Duration kLeastTracedWait = 1ms;

const WaitPolicy& policy_of(WaitReason reason) { return kWaitPolicies.at(static_cast<std::size_t>(reason)); }

/// The waits that the node makes for its HTTP clients count as one sender's.
SenderId holder_of_wait(const ShardCall& call) { return std::max<SenderId>(call->origin.sender, 1); }

Error too_many_waiting(WaitReason reason) {
  return {Errc::overloaded,
          std::string("too many requests are waiting for ") + policy_of(reason).awaited + "; retry shortly"};
}

/// A scan takes a whole turn.
std::size_t cost_to_resume(const ShardCall& call) {
  if (call->request.operations.empty()) return kResumedPerTurn;
  return call->request.operations.size() * (call.disk.has_waited() ? kColdOperationCost : 1);
}
}  // namespace

/// A call requests its pages even if it must wait for its turn, so that the reads overlap.
std::optional<WaitFor> AdmissionQueue::attempt(ShardCall& call, std::uint64_t arrival, TimePoint now,
                                               Effects& out) {
  if (!handler_.prepare(call, now)) return WaitFor{WaitReason::disk};
  if (!lines_.empty()) {
    const auto line = lines_.find(LineOrder::View{call.connection(), 0});
    if (line != lines_.end() && line->second.begin()->first < arrival) return WaitFor{WaitReason::disk};
  }
  return handler_.run(call, now, out);
}

void AdmissionQueue::add(ShardCall& call, std::uint64_t arrival, WaitFor wait, TimePoint since, TimePoint now,
                         Effects& out) {
  const WaitPolicy& policy = policy_of(wait.reason);
  const std::size_t bytes = price_of(call->request.operations).waiting;
  const bool awaits_change = wait.reason == WaitReason::change;
  if (is_full(wait.reason) && !(awaits_change && displace_waits(call, bytes, out))) {
    if (backlog_) backlog_.budget()->note_refusal();
    const Error error = too_many_waiting(wait.reason);
    return send_reply(node_, std::move(call), handler_.refusal(call->request, wait.reason, error), out);
  }
  const Ticket ticket = ++last_number_;
  set_bytes(bytes_ + bytes);
  ++counts_[static_cast<std::size_t>(wait.reason)];
  if (wait.reason != WaitReason::disk) call.disk = {};
  // A quota concerns one team, and the connection of a node carries the requests of all.
  if (wait.reason == WaitReason::quota && rpc::needs_no_order(call->request.request_id)) arrival = 0;
  Waiter waiter{std::move(call), policy.order == ConnectionOrder::leaves ? 0 : arrival, wait,
                since,           policy.patience ? now + *policy.patience : wait.until, bytes};
  waiter.traced_until = now;
  if (awaits_change) {
    waiter.holding = Reservation(change_bytes_, holder_of_wait(waiter.call), bytes);
    change_tickets_.emplace(waiter.holding.sender(), ticket);
  }
  if (policy.order == ConnectionOrder::blocks) {
    const std::string_view connection = arrival == 0 ? std::string_view() : waiter.call.connection();
    waiter.line.emplace(connection, connection.empty() || !keeps_order_ ? ticket : 0);
    lines_[*waiter.line].emplace(arrival, ticket);
  }
  const Waiter& added = waiters_.emplace(ticket, std::move(waiter)).first->second;
  sleep(ticket);
  if (added.line) hurry_first(lines_.find(*added.line)->second);
}

/// One transaction can be larger than a small budget, and so can the waits that one HTTP port allows. So
/// those borrow from the node, and so do the requests whose room they have taken.
bool AdmissionQueue::is_full(WaitReason reason) const {
  const WaitPolicy& policy = policy_of(reason);
  if (count(reason) >= policy.max_requests) return true;
  if (bytes_ < ceiling_.cap(max_bytes_) / policy.budget_divisor) return false;
  const auto waits = [&](WaitReason one) { return reason == one || count(one) != 0; };
  const bool borrows = (reason != WaitReason::change && waits(WaitReason::transaction_room)) ||
                       (waits(WaitReason::change) && bytes_ < max_bytes_ / policy.budget_divisor);
  return !borrows || backlog_.budget()->used() >= backlog_.budget()->limit() / policy.budget_divisor;
}

/// Frees `bytes` by refusing the newest waits for a change of the senders that hold most. Their clients
/// retry.
bool AdmissionQueue::displace_waits(const ShardCall& call, std::size_t bytes, Effects& out) {
  for (std::size_t freed = 0; freed < bytes;) {
    const SenderId largest = change_bytes_->who_gives_way(holder_of_wait(call), bytes);
    if (largest == 0) return false;
    const Ticket newest = std::prev(change_tickets_.upper_bound({largest, UINT64_MAX}))->second;
    rouse(newest);
    Waiter waiter = remove(newest);
    freed += waiter.bytes;
    send_answer(node_, std::move(waiter.call), too_many_waiting(WaitReason::change), out);
  }
  return true;
}

void AdmissionQueue::set_bytes(std::size_t bytes) {
  bytes_ = bytes;
  backlog_.set(bytes - std::min(bytes, ceiling_.cap(max_bytes_)));
}

/// Requires that it is awake.
AdmissionQueue::Waiter AdmissionQueue::remove(Ticket ticket) {
  Waiter waiter = std::move(waiters_.extract(ticket).mapped());
  set_bytes(bytes_ - waiter.bytes);
  --counts_[static_cast<std::size_t>(waiter.wait.reason)];
  woken_.erase(ticket);
  change_tickets_.erase({waiter.holding.sender(), ticket});
  waiter.holding.release();
  if (waiter.line) {
    const auto line = lines_.find(*waiter.line);
    line->second.erase(waiter.arrival);
    if (line->second.empty()) lines_.erase(line);
  }
  return waiter;
}

// ---- sleeping and waking

void AdmissionQueue::sleep(Ticket ticket) {
  Waiter& waiter = waiters_.at(ticket);
  if (waiter.wait.reason == WaitReason::disk) {
    if (!waiter.call.disk.is_pending()) return;  // it only stands behind another request
    waiter.wait.subject = waiter.call.disk.token();
  }
  waiter.is_asleep = true;
  asleep_.emplace(waiter.wait.reason, waiter.wait.subject, ticket);
  deadlines_.emplace(waiter.deadline, ticket);
}

void AdmissionQueue::rouse(Ticket ticket) {
  Waiter& waiter = waiters_.at(ticket);
  waiter.is_asleep = false;
  asleep_.erase({waiter.wait.reason, waiter.wait.subject, ticket});
  deadlines_.erase({waiter.deadline, ticket});
  if (waiter.line) {
    ready_lines_.insert(*waiter.line);
    are_lines_due_ = true;
  } else {
    woken_.insert(ticket);
  }
}

/// The time counts from its first wait, so a line of locked requests delays the others only once.
void AdmissionQueue::hurry_first(const std::map<std::uint64_t, Ticket>& line) {
  const Ticket ticket = line.begin()->second;
  Waiter& first = waiters_.at(ticket);
  const auto patience = policy_of(first.wait.reason).patience_of_others;
  if (line.size() == 1 || !patience || !first.is_asleep) return;
  deadlines_.erase({first.deadline, ticket});
  first.deadline = std::min(first.deadline, first.wait.is_stuck ? first.since : first.since + *patience);
  deadlines_.emplace(first.deadline, ticket);
}

void AdmissionQueue::wake(WaitReason reason, std::uint64_t first, std::uint64_t last,
                          const Condition& is_ready) {
  const std::tuple end(reason, last, UINT64_MAX);
  for (auto at = asleep_.lower_bound({reason, first, 0}); at != asleep_.end() && *at <= end;) {
    const Ticket ticket = std::get<2>(*at++);
    if (is_ready(waiters_.at(ticket).call)) rouse(ticket);
  }
}

void AdmissionQueue::on_pages_loaded(const PagesLoaded& message) {
  wake(WaitReason::disk, message.token, message.token,
       [](const ShardCall& call) { return !call.disk.is_pending(); });
  are_lines_due_ = true;
}

TimePoint AdmissionQueue::wake_at() const {
  if (are_lines_due_ || !woken_.empty()) return {};
  return deadlines_.empty() ? kNever : deadlines_.begin()->first;
}

// ---- resuming

/// Lines resume in the order of their names. If there is room for only some, the same ones would always win.
void AdmissionQueue::release(WaitReason reason, TimePoint now, Effects& out) {
  std::vector<Ticket> oldest;
  std::size_t bytes = 0;
  for (auto at = asleep_.lower_bound({reason, 0, 0}); at != asleep_.end() && bytes < kReleasedBytes; ++at) {
    const Waiter& waiter = waiters_.at(std::get<2>(*at));
    if (waiter.wait.reason != reason || !waiter.line) break;
    oldest.push_back(std::get<2>(*at));
    bytes += waiter.bytes;
  }
  wake(reason, 0, UINT64_MAX, [](const ShardCall&) { return true; });
  for (const Ticket ticket : oldest) retry(ticket, now, out);
  resume_parked(now, out);
}

bool AdmissionQueue::run_oldest(WaitReason reason, TimePoint now, Effects& out) {
  const auto oldest = asleep_.lower_bound({reason, 0, 0});
  if (oldest == asleep_.end() || std::get<0>(*oldest) != reason) return false;
  const Ticket ticket = std::get<2>(*oldest);
  rouse(ticket);
  retry(ticket, now, out);
  return true;
}

void AdmissionQueue::resume(TimePoint now, Effects& out) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    const Ticket ticket = deadlines_.begin()->second;
    Waiter& waiter = waiters_.at(ticket);
    waiter.is_overdue = waiter.wait.until == kNever;
    rouse(ticket);
  }
  if (are_lines_due_) resume_lines(now, out);
  resume_parked(now, out);
}

void AdmissionQueue::resume_lines(TimePoint now, Effects& out) {
  std::size_t cost = 0;
  while (!ready_lines_.empty() && cost < kResumedPerTurn) {
    const auto next = ready_lines_.upper_bound(last_resumed_);
    const LineName name = *(next == ready_lines_.end() ? ready_lines_.begin() : next);
    for (;;) {
      const auto line = lines_.find(name);
      const auto first = line == lines_.end() ? waiters_.end() : waiters_.find(line->second.begin()->second);
      if (first == waiters_.end() || first->second.is_asleep) {
        if (first != waiters_.end()) hurry_first(line->second);
        ready_lines_.erase(name);
        break;
      }
      if (cost >= kResumedPerTurn) break;
      cost += cost_to_resume(first->second.call);
      last_resumed_ = name;
      first->second.is_overdue = first->second.deadline <= now;
      retry(first->first, now, out);
    }
  }
  are_lines_due_ = cost >= kResumedPerTurn && !lines_.empty();
}

void AdmissionQueue::resume_parked(TimePoint now, Effects& out) {
  while (!woken_.empty()) retry(woken_.extract(woken_.begin()).value(), now, out);
}

/// A request that has only stood behind another one gets no trace, and neither does one that asked to wait.
void AdmissionQueue::trace_wait(Waiter& waiter, TimePoint now) {
  const Stage stage = policy_of(waiter.wait.reason).stage;
  if (now - waiter.traced_until < kLeastTracedWait || stage == Stage::queue) return;
  const Duration waited = now - std::exchange(waiter.traced_until, now);
  if (stage != Stage::disk_read || waiter.call.disk.has_waited())
    amend(waiter.call->reply.trace)[stage] += waited;
}

/// A request that waits again for the same reason keeps its ticket and its deadline.
void AdmissionQueue::retry(Ticket ticket, TimePoint now, Effects& out) {
  Waiter& waiter = waiters_.at(ticket);
  ShardCall& call = waiter.call;
  trace_wait(waiter, now);
  std::optional<WaitFor> wait;
  if (waiter.is_overdue) {
    const Error error{Errc::unavailable, std::string("the request waited too long for ") +
                                             policy_of(waiter.wait.reason).awaited + "; retry"};
    send_reply(node_, std::move(call), handler_.refusal(call->request, waiter.wait.reason, error), out);
  } else if (call->origin.is_abandoned()) {
    send_answer(node_, std::move(call), abandoned_error(), out);
  } else {
    wait = attempt(call, waiter.arrival, now, out);
  }
  if (wait && wait->reason == waiter.wait.reason) {
    waiter.wait = *wait;
    if (wait->until != kNever) waiter.deadline = wait->until;
    return sleep(ticket);
  }
  Waiter removed = remove(ticket);
  if (wait) add(removed.call, removed.arrival, *wait, removed.since, now, out);
}

// ---- refusing

void AdmissionQueue::refuse(Ticket ticket, const std::string& reason, Effects& out) {
  rouse(ticket);
  send_answer(node_, remove(ticket).call, Error{Errc::unavailable, reason}, out);
}

void AdmissionQueue::refuse_blocking(const std::string& reason, Effects& out) {
  while (!lines_.empty()) refuse(lines_.begin()->second.begin()->second, reason, out);
  ready_lines_.clear();
  are_lines_due_ = false;
}

void AdmissionQueue::refuse_all(const std::string& reason, Effects& out) {
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    const auto& [ticket, waiter] = *at++;
    if (!waiter.line) refuse(ticket, reason, out);
  }
  refuse_blocking(reason, out);
}

}  // namespace dkv
