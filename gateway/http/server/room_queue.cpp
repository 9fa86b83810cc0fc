#include "gateway/http/server/room_queue.hpp"

namespace dkv::http {

namespace {
/// A queue has stalled when it has not moved for so long. A fast client transfers the largest value sooner.
constexpr std::chrono::milliseconds kStallTime{50};
/// Most shares return on the loop's thread, or with a connection that wakes it. This is for the others.
constexpr std::chrono::milliseconds kRoomPoll{5};
/// A sender counts as giving up for so long after one of its clients has.
constexpr std::chrono::seconds kGivingUpTime{1};
/// Any client may have given up after such a wait.
constexpr std::chrono::seconds kLongWait{1};
/// The oldest requests of a sender that is giving up never get their turn, and would use up the connections.
constexpr std::chrono::seconds kTooLate{5};
}  // namespace

[[gnu::noinline]] void RoomQueue::add(Held& held, Clock::time_point now) {
  calls_.hold(held, now + timeout_);
  held.exchange().asked_at = now;
  Line& line = lines_[held.connection->need().budget];
  if (line.turns.empty()) line.stalls_at = now + kStallTime;
  line.turns.push(held.exchange().sender, {});
  line.by_sender[held.exchange().sender].call_ids.push_back(held.call_id);
  wake_at_ = now;
}

[[gnu::noinline]] void RoomQueue::resume_all(Clock::time_point now) {
  wake_at_ = Clock::time_point::max();
  const std::uint64_t leaver = shared_.leaver.exchange(0);
  for (auto& [budget, line] : lines_) {
    if (const auto found = line.by_sender.find(leaver); found != line.by_sender.end())
      found->second.gives_up_until = now + kGivingUpTime;
    advance(line, now);
    if (line.turns.empty()) {
      budget->set_demand(ByteBudget::Demand::none);
      continue;
    }
    wake_at_ = now + kRoomPoll;
    budget->set_demand(now < line.stalls_at ? ByteBudget::Demand::waiting : ByteBudget::Demand::stalled);
    if (now >= line.stalls_at) wake_slow_transfers(now);
  }
}

void RoomQueue::advance(Line& line, Clock::time_point now) {
  while (!line.turns.empty()) {
    const std::uint64_t sender = line.turns.next();
    auto& [call_ids, gives_up_until] = line.by_sender.at(sender);
    const bool is_giving_up = now < gives_up_until;
    const Held* oldest = calls_.sender_of(call_ids.front());
    const bool is_too_late = oldest != nullptr && now >= oldest->exchange().asked_at + kTooLate;
    const bool takes_newest = is_giving_up && oldest != nullptr && !is_too_late;
    std::size_t bytes = 0;
    if (Held* held = calls_.sender_of(takes_newest ? call_ids.back() : call_ids.front())) {
      if (is_giving_up && (is_too_late || held->connection->has_ended())) {
        connections_.await(*held, now);
      } else {
        if (!grant(*held, is_giving_up, now)) return;
        bytes = held->connection->need().bytes;
        line.stalls_at = now + kStallTime;
      }
    }
    line.turns.pop(sender);
    line.turns.charge(sender, bytes);
    takes_newest ? call_ids.pop_back() : call_ids.pop_front();
    if (call_ids.empty()) line.by_sender.erase(sender);
  }
}

bool RoomQueue::grant(Held& held, bool is_giving_up, Clock::time_point now) {
  const Need& need = held.connection->need();
  if (!held.exchange().room.cover_in_turn(*need.budget, need.bytes)) return false;
  if (is_giving_up || now >= held.exchange().asked_at + kLongWait) held.connection->suspect_leaving();
  held.call_id = 0;
  held.awaits = Wait::For::turn;
  connections_.await_turn(held);
  return true;
}

/// A transfer that moves notices the demand by itself.
void RoomQueue::wake_slow_transfers(Clock::time_point now) {
  if (now < next_search_) return;
  next_search_ = now + kStallTime / 2;
  for (Held* held : connections_.busy()) {
    if (held->connection->should_spool()) connections_.make_due(*held);
    Exchange& exchange = held->exchange();
    if (held->awaits == Wait::For::reply && now >= exchange.asked_at + long_run_) exchange.running.release();
  }
}

}  // namespace dkv::http
