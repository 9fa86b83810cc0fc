// An event loop that runs on a request thread, between the actors' turns. The thread that reads a request
// then also answers it. If the shard lives there too, no other thread has to wake.
#pragma once

#include <chrono>

namespace dkv {

/// All functions are called on one thread. None may block or throw, and each returns after a few
/// milliseconds, because leases are renewed on that thread too.
class HostedLoop {
 public:
  virtual ~HostedLoop() = default;

  /// Readable when the loop has input.
  virtual int descriptor() const = 0;
  /// How long the thread may sleep unless the descriptor becomes readable. Negative: for ever.
  virtual std::chrono::nanoseconds patience() = 0;
  /// Before each turn. Requests that it submits are handled in this turn.
  virtual void before_turn(bool is_readable) = 0;
  /// After each turn, when its replies have been handed out.
  virtual void after_turn() = 0;
};

}  // namespace dkv
