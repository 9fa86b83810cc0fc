// The requests that await a reply, by request id. Each has one *try time*, a quarter of the client's
// deadline. A request that is still awaited after that is *overdue*, and has no timer of its own.
//
// The request of a wait is *parked*: its try time starts when the primary must have answered. There may be
// thousands, so only the oldest of each peer is checked, a few times a second.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gateway/client/requests/batch.hpp"
#include "messages/content_type.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

/// One request that was handed to the transport.
struct Flight {
  rpc::Type type = rpc::Type::operations;  // or topology, or release
  Peer peer;
  bool writes = false;
  bool once = false;  // its writes are idempotent
  std::vector<Share> shares{};
  std::vector<OpCode> codes{};  // of their operations
  TypedPlaces typed{};          // of their operations too
  Time expires{};               // the end of its try time

  bool has_operations() const { return type == rpc::Type::operations; }
  bool is_repeatable() const { return !writes || once; }
};

/// Callbacks get the request id and the flight, and must not change the table.
class FlightTable {
 public:
  enum class Scope : std::uint8_t { without_overdue, all };

  explicit FlightTable(std::chrono::milliseconds deadline);

  /// Starts the try time. Requires that ids rise.
  void add(std::uint64_t id, Flight&& flight);
  void add_parked(std::uint64_t id, Flight&& flight);
  /// Without the parked ones.
  std::size_t size() const { return current_.size() + overdue_.size(); }

  /// Removes and returns the flight, if it exists and `accepts` returns true.
  template <class Accepts>
  std::optional<Flight> take_if(std::uint64_t id, const Accepts& accepts) {
    Flights* flights = &current_;
    auto found = current_.find(id);
    const auto look_in = [&](Flights& others) {
      if (found != flights->end()) return;
      flights = &others;
      found = others.find(id);
    };
    look_in(overdue_);
    for (auto& [peer, parked] : parked_) look_in(parked);
    if (found == flights->end() || !accepts(id, found->second)) return std::nullopt;
    return std::move(flights->extract(found).mapped());
  }
  template <class Ends>
  void remove_if(Scope scope, const Ends& ends) {
    const auto has_ended = [&](const auto& entry) { return ends(entry.first, entry.second); };
    std::erase_if(current_, has_ended);
    if (scope == Scope::all) std::erase_if(overdue_, has_ended);
    for (auto& [peer, parked] : parked_) std::erase_if(parked, has_ended);
  }
  /// Visits the flights whose try time is over. Removes those for which `ends` returns true; the others
  /// become overdue.
  template <class Ends>
  void expire(Time now, const Ends& ends) {
    while (!current_.empty() && current_.begin()->second.expires <= now) {
      auto entry = current_.extract(current_.begin());
      if (!ends(entry.key(), entry.mapped())) overdue_.insert(std::move(entry));
    }
  }
  /// If a check is due, removes each peer's oldest parked flights while `ends` returns true. It skips those
  /// that were sent a moment ago, whose connection may still be opening.
  template <class Ends>
  void check_parked(Time now, const Ends& ends) {
    if (now < next_check_) return;
    for (auto& [peer, parked] : parked_) {
      for (auto at = parked.begin(); at != parked.end() && doubt_at(at->second) - kParking <= now;) {
        if (!ends(at->first, at->second)) break;
        at = parked.erase(at);
      }
    }
    std::erase_if(parked_, [](const auto& entry) { return entry.second.empty(); });
    next_check_ = parked_.empty() ? Time::max() : now + patience_;
  }

  Time next_expiry() const {
    return current_.empty() ? next_check_ : std::min(next_check_, current_.begin()->second.expires);
  }
  /// When the reply is so late that the shard may have another primary.
  Time doubt_at(const Flight& flight) const { return flight.expires - try_time_ + patience_; }
  /// The earliest such time among the flights with operations.
  Time doubt_at() const;
  /// The peer, if exactly one reply is awaited and it is not overdue.
  std::optional<Peer> only_peer() const;
  /// Whether one of the newest few flights carries operations of this kind to the peer.
  bool has_recent(Peer peer, bool writes) const;
  /// Whether a flight that is not parked goes to the shard at any node, or to all shards of the peer.
  bool has_any(const Target& target) const;
  /// Whether the batch has a repeatable flight to the peer. Other flights may stay until the deadline.
  bool has_repeatable(const Batch& batch, Peer peer) const;

 private:
  using Flights = std::map<std::uint64_t, Flight>;
  static constexpr std::chrono::milliseconds kParking{rpc::kMaxParkMs};

  std::chrono::milliseconds try_time_;
  std::chrono::milliseconds patience_;
  Flights current_;  // the first expires first
  Flights overdue_;
  std::map<Peer, Flights> parked_;
  Time next_check_ = Time::max();  // of the parked ones
};

}  // namespace dkv::client
