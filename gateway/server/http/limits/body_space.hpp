// What the body of a request or of an answer occupies: a reservation of memory, or else a spool.
#pragma once

#include <chrono>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string_view>

#include "gateway/server/http/limits/gate.hpp"
#include "gateway/server/http/limits/spool.hpp"

namespace dkv::http {

class BodySpace {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// `gate` must outlive it.
  BodySpace(Gate& gate, SenderId sender) : gate_(&gate), sender_(sender) {}

  Gate& gate() const { return *gate_; }
  Time since() const { return since_; }
  Reservation& memory() { return memory_; }
  const Reservation& memory() const { return memory_; }
  /// Null while the body is in memory.
  Spool* spool() const { return spool_.get(); }
  std::unique_ptr<Spool> take_spool() { return std::move(spool_); }

  /// Whether others wait for its memory, and no attempt to get a spool has failed recently.
  bool should_spool() const;
  /// Writes `pieces` to a new spool for `max_bytes`, and releases the memory. Returns false if it gets none.
  bool move_to_spool(SpoolFolder& folder, std::size_t max_bytes,
                     std::initializer_list<std::string_view> pieces, SpoolFolder::IfFull if_full);
  /// Whether it is in memory although it has tried to leave.
  bool lacks_spool() const { return !spool_ && retry_at_; }
  /// Whether its transfer may fall below the least rate: a budget counts its bytes, and it keeps no memory
  /// that others wait for.
  bool may_be_slow() const { return spool_ || (memory_ && !(lacks_spool() && gate_->is_stalled())); }
  /// Moves the reservation to another budget, if it fits there.
  void move_to(Gate& other);

  /// Gives the memory to another sender. The owner must then end its request.
  void revoke();
  bool is_revoked() const { return is_revoked_ || (spool_ && spool_->is_revoked()); }

 private:
  Gate* gate_;
  const SenderId sender_;
  const Time since_ = std::chrono::steady_clock::now();
  Reservation memory_;
  std::unique_ptr<Spool> spool_;
  std::optional<Time> retry_at_;  // set by each attempt to get a spool
  bool is_revoked_ = false;
};

}  // namespace dkv::http
