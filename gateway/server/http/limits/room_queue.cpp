#include "gateway/server/http/limits/room_queue.hpp"

namespace dkv::http {

namespace {
/// A queue has stalled when it has not moved for so long. A fast client transfers the largest value sooner.
constexpr std::chrono::milliseconds kStallTime{50};
/// After so much longer, the largest holder gives way to other senders.
constexpr std::chrono::seconds kContestTime{1};
/// Most shares return on a loop's thread, or with a connection that wakes one. This is for the others.
constexpr std::chrono::milliseconds kRoomPoll{5};
/// A sender counts as giving up for so long after one of its clients has.
constexpr std::chrono::seconds kGivingUpTime{1};
/// Any client may have given up after such a wait.
constexpr std::chrono::seconds kLongWait{1};
/// The oldest requests of a sender that is giving up never get their turn, and would use up the connections.
constexpr std::chrono::seconds kTooLate{5};
/// Clients leave in waves, one timeout apart. Between two, the oldest requests are still about to be given
/// up.
constexpr std::chrono::seconds kNewestFirstTime = kTooLate + kGivingUpTime;
}  // namespace

void RoomQueue::add(const std::shared_ptr<const Ticket>& ticket) {
  const std::lock_guard lock(mutex_);
  Line& line = lines_[ticket->need.gate];
  if (line.turns.empty()) line.stalls_at = ticket->since + kStallTime;
  line.turns.push(ticket->sender, {});
  line.by_sender[ticket->sender].tickets.push_back(ticket);
  wake_at_ = ticket->since;
}

void RoomQueue::note_leaver(std::uint64_t sender, Time now) {
  if (wake_at() == Time::max()) return;
  const std::lock_guard lock(mutex_);
  for (auto& [gate, line] : lines_) {
    if (const auto found = line.by_sender.find(sender); found != line.by_sender.end())
      found->second.left_at = now;
  }
}

[[gnu::noinline]] void RoomQueue::resume_all(Time now) {
  const std::lock_guard lock(mutex_);
  Time wake_at = Time::max();
  for (auto& [gate, line] : lines_) {
    advance(*gate->budget(), line, now);
    publish_demand(*gate, line, now);
    if (line.turns.empty()) continue;
    wake_at = now + kRoomPoll;
    if (now < line.stalls_at || now < next_stall_report_) continue;
    next_stall_report_ = now + kStallTime / 2;
    on_stall_();
  }
  wake_at_ = wake_at;
}

void RoomQueue::publish_demand(Gate& gate, const Line& line, Time now) {
  if (line.turns.empty()) return gate.set_demand(Gate::Demand::none);
  if (now >= line.stalls_at + kContestTime) {
    const Budget& budget = *gate.budget();
    const std::uint64_t sender = next_sender(budget, line);
    const std::uint64_t held = budget.held_by(sender);
    if (held == 0) return gate.contest(0);
    const auto ticket = line.by_sender.at(sender).tickets.front().lock();
    if (ticket && budget.who_gives_way(sender, ticket->need.bytes) != 0)
      return gate.contest(held + ticket->need.bytes);
  }
  gate.set_demand(now < line.stalls_at ? Gate::Demand::waiting : Gate::Demand::stalled);
}

std::uint64_t RoomQueue::next_sender(const Budget& budget, const Line& line) {
  if (line.by_sender.size() == 1) return line.turns.next();
  if (const auto sender = line.turns.next([&](std::uint64_t one) { return budget.held_by(one) == 0; }))
    return *sender;
  const std::uint64_t largest = budget.largest_holder().sender;
  return *line.turns.next([&](std::uint64_t one) { return one != largest; });
}

void RoomQueue::advance(const Budget& budget, Line& line, Time now) {
  while (!line.turns.empty()) {
    const std::uint64_t sender = next_sender(budget, line);
    auto& [tickets, left_at] = line.by_sender.at(sender);
    const bool is_giving_up = now < left_at + kGivingUpTime;
    const auto oldest = tickets.front().lock();
    const bool is_too_late = oldest != nullptr && now >= oldest->since + kTooLate;
    const bool takes_newest =
        now < left_at + kNewestFirstTime && oldest != nullptr && !(is_giving_up && is_too_late);
    std::size_t bytes = 0;
    if (const auto ticket = takes_newest ? tickets.back().lock() : oldest) {
      if (is_giving_up && (is_too_late || ticket->has_ended)) {
        on_turn_(ticket->loop, {ticket->id});
      } else {
        if (!grant(*ticket, is_giving_up, now)) return;
        bytes = ticket->need.bytes;
        line.stalls_at = now + kStallTime;
      }
    }
    line.turns.pop(sender);
    line.turns.charge(sender, bytes);
    takes_newest ? tickets.pop_back() : tickets.pop_front();
    if (tickets.empty()) line.by_sender.erase(sender);
  }
}

bool RoomQueue::grant(const Ticket& ticket, bool is_giving_up, Time now) {
  Reservation share = ticket.need.gate->reserve_in_turn(ticket.sender, ticket.need.bytes);
  if (!share) return false;
  on_turn_(ticket.loop, {ticket.id, std::move(share), is_giving_up || now >= ticket.since + kLongWait});
  return true;
}

}  // namespace dkv::http
