// Bounds the time that a turn of a request thread spends on clients' calls, so that leases, replication and
// light users do not wait behind a flood. The calls that do not fit wait here, and their senders take turns.
//
// It refuses nothing: each door limits what it hands in.
#pragma once

#include <cstdint>

#include "actors/flow/fair_queue.hpp"
#include "actors/runtime/measures.hpp"
#include "actors/runtime/message.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

class CallScheduler {
 public:
  /// Long enough that cheap calls never wait, and share a sync. One call may pass it.
  static constexpr Duration kTurnTime = 4ms;

  CallScheduler(Shared& shared, ThreadMeasures& measures) : shared_(shared), measures_(measures) {}

  bool empty() const { return waiting_.empty(); }

  /// Requires a ClientRequest.
  void add(Envelope&& envelope);
  /// The next call of the sender who has used the least time. Requires !empty().
  Envelope take();
  /// The time that the call from the last take() has used.
  void charge(Duration used);

 private:
  Shared& shared_;
  ThreadMeasures& measures_;
  FairQueue<Envelope> waiting_;
  std::uint64_t last_sender_ = 0;
};

}  // namespace dkv::runtime
