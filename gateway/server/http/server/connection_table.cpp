#include "gateway/server/http/server/connection_table.hpp"

#include <algorithm>

namespace dkv::http {

namespace {
/// The search for late connections visits all busy ones, so it runs at most this often.
constexpr std::chrono::milliseconds kDeadlineSlack{5};
/// A stopping node closes a connection whose client has neither sent nor taken anything for this long.
constexpr std::chrono::milliseconds kStopSilence{500};
/// Bounds the search for a connection to close.
constexpr std::size_t kMaxProtected = 256;
}  // namespace

Held& ConnectionTable::add(ConnectionPtr connection) {
  const int fd = connection->fd();
  const auto index = static_cast<std::size_t>(fd);
  if (index >= by_descriptor_.size()) by_descriptor_.resize(index + 1);
  Exchange& exchange = connection->exchange();
  Held& held = busy_.emplace_back(std::move(connection), fd, &exchange);
  held.position = std::prev(busy_.end());
  by_descriptor_[index] = &held;
  if (held.connection->is_stranger()) {
    const auto now = static_cast<std::uint64_t>(Clock::now().time_since_epoch().count());
    held.stranger = last_stranger_ = std::max(last_stranger_ + 1, now);
    strangers_.emplace(held.stranger, &held);
  }
  return held;
}

ConnectionPtr ConnectionTable::remove(Held& held) {
  ConnectionPtr connection = std::move(held.connection);
  strangers_.erase(held.stranger);
  List& list = held.is_idle ? idle_ : busy_;
  by_descriptor_[static_cast<std::size_t>(held.fd)] = nullptr;
  list.erase(held.position);
  return connection;
}

Held& ConnectionTable::add_call(StreamCall& call, Exchange& exchange) {
  if (spare_calls_.empty()) {
    spare_calls_.emplace_back().fd = static_cast<int>(kFirstCall + by_call_.size());
    by_call_.push_back(nullptr);
  }
  const auto position = spare_calls_.begin();
  busy_.splice(busy_.end(), spare_calls_, position);
  *position = {.connection = nullptr,
               .fd = position->fd,
               .its_exchange = &exchange,
               .awaits = Wait::For::reply,
               .call = &call,
               .position = position};
  by_call_[static_cast<std::size_t>(position->fd) - kFirstCall] = &*position;
  return *position;
}

void ConnectionTable::remove_call(Held& held) {
  held.ticket.reset();
  by_call_[static_cast<std::size_t>(held.fd) - kFirstCall] = nullptr;
  spare_calls_.splice(spare_calls_.begin(), busy_, held.position);
}

void ConnectionTable::place(Held& held, Clock::time_point deadline, bool is_idle) {
  List& to = is_idle ? idle_ : busy_;
  to.splice(to.end(), held.is_idle ? idle_ : busy_, held.position);
  held.is_idle = is_idle;
  if (stops_ && held.call_id == 0) deadline = std::min(deadline, Clock::now() + kStopSilence);
  held.deadline = deadline;
  if (!is_idle) look_at_busy_ = std::min(look_at_busy_, deadline);
}

void ConnectionTable::begin_stop() {
  stops_ = true;
  for (Held* held : busy()) await(*held, held->deadline);
  for (std::size_t left = idle_.size(); left > 0; --left) await_idle(idle_.front(), idle_.front().deadline);
}

Clock::time_point ConnectionTable::wake_at() const {
  return idle_.empty() ? look_at_busy_ : std::min(look_at_busy_, idle_.front().deadline);
}

std::vector<Held*> ConnectionTable::find_late(Clock::time_point now) {
  std::vector<Held*> late;
  for (auto held = idle_.begin(); held != idle_.end() && held->deadline <= now; ++held)
    late.push_back(&*held);
  if (now < look_at_busy_) return late;
  look_at_busy_ = Clock::time_point::max();
  for (Held& held : busy_) {
    if (held.deadline <= now) {
      late.push_back(&held);
    } else {
      look_at_busy_ = std::min(look_at_busy_, held.deadline);
    }
  }
  look_at_busy_ = std::max(look_at_busy_, now + kDeadlineSlack);
  return late;
}

std::vector<Held*> ConnectionTable::busy() {
  std::vector<Held*> all;
  all.reserve(busy_.size());
  for (Held& held : busy_) all.push_back(&held);
  return all;
}

void ConnectionTable::make_due(Held& held) {
  if (std::exchange(held.is_due, true)) return;
  if (held.exchange().sender != due_sender_) return make_other_due(held);
  due_.push_back(held.fd);
}

[[gnu::noinline]] void ConnectionTable::make_other_due(const Held& held) {
  const std::uint64_t sender = held.exchange().sender;
  if (!due_.empty() || others_due_.size_of(sender) != 0) return others_due_.push(sender, held.fd);
  due_sender_ = sender;
  due_.push_back(held.fd);
}

[[gnu::noinline]] Held* ConnectionTable::pop_other_due() {
  Held* held = find(others_due_.pop());
  return held != nullptr && std::exchange(held->is_due, false) ? held : nullptr;
}

Held* ConnectionTable::pop_due() {
  if (!others_due_.empty()) {
    is_turn_of_others_ = due_.empty() || !is_turn_of_others_;
    if (is_turn_of_others_) return pop_other_due();
  }
  Held* held = find(due_.front());
  due_.pop_front();
  return held != nullptr && std::exchange(held->is_due, false) ? held : nullptr;
}

Held* ConnectionTable::longest_idle_unprotected(Clock::time_point recent) {
  std::size_t skipped = 0;
  for (Held& held : idle_) {
    const ConnectionSlot& slot = held.connection->slot();
    if (slot.is_spare()) continue;
    if (held.deadline <= recent || !slot.is_light() || ++skipped > kMaxProtected) return &held;
  }
  return nullptr;
}

Held* ConnectionTable::oldest_stranger() {
  while (!strangers_.empty() && !strangers_.begin()->second->connection->is_stranger())
    strangers_.erase(strangers_.begin());
  return strangers_.empty() ? nullptr : strangers_.begin()->second;
}

}  // namespace dkv::http
