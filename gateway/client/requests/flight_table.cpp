#include "gateway/client/requests/flight_table.hpp"

#include <algorithm>

namespace dkv::client {

using namespace std::chrono_literals;

FlightTable::FlightTable(std::chrono::milliseconds deadline)
    : try_time_(std::clamp<std::chrono::milliseconds>(deadline / 4, 20ms, 1s)),
      patience_(std::min(200ms, try_time_ / 2)) {}

void FlightTable::add(std::uint64_t id, Flight&& flight) {
  flight.expires = Clock::now() + try_time_;
  current_.emplace_hint(current_.end(), id, std::move(flight));
}

void FlightTable::add_parked(std::uint64_t id, Flight&& flight) {
  const Time now = Clock::now();
  flight.expires = now + kParking + try_time_;
  next_check_ = std::min(next_check_, now + patience_);
  Flights& parked = parked_[flight.peer];
  parked.emplace_hint(parked.end(), id, std::move(flight));
}

Time FlightTable::doubt_at() const {
  if (!overdue_.empty()) return {};  // only operations become overdue
  for (const auto& [id, flight] : current_) {
    if (flight.has_operations()) return doubt_at(flight);
  }
  return Time::max();
}

std::optional<Peer> FlightTable::only_peer() const {
  if (current_.size() != 1 || !overdue_.empty() || !parked_.empty()) return std::nullopt;
  return current_.begin()->second.peer;
}

bool FlightTable::has_recent(Peer peer, bool writes) const {
  constexpr int kNewest = 16;
  int looked = 0;
  for (auto at = current_.rbegin(); at != current_.rend() && looked < kNewest; ++at, ++looked) {
    const Flight& flight = at->second;
    if (flight.peer == peer && flight.writes == writes && flight.has_operations()) return true;
  }
  return false;
}

bool FlightTable::has_any(const Target& target) const {
  const auto goes_there = [&](const auto& entry) {
    const Flight& flight = entry.second;
    if (flight.shares.empty()) return false;
    const ShardId shard = flight.shares.front().target.value_or(Target{}).shard;
    return shard == ShardId{} ? flight.peer == target.peer : shard == target.shard;
  };
  return std::any_of(current_.rbegin(), current_.rend(), goes_there) ||
         std::ranges::any_of(overdue_, goes_there);
}

bool FlightTable::has_repeatable(const Batch& batch, Peer peer) const {
  for (const Flights* flights : {&current_, &overdue_}) {
    for (const std::uint64_t id : batch.flights) {
      const auto found = flights->find(id);
      if (found != flights->end() && found->second.peer == peer && found->second.is_repeatable()) return true;
    }
  }
  return false;
}

}  // namespace dkv::client
