// The progress of a batch with CallOptions::wait. The primary holds each of its requests for at most
// rpc::kMaxParkMs, so the client sends it again and again, each time with how long it has waited (K3).
#pragma once

#include <algorithm>

#include "gateway/client/connections/transport.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

struct BatchWait {
  Time began;
  Time ends;
  Position known;
  /// When a primary last said that it has not run, or else when it was submitted.
  Time pending_at;
  /// Until then it is retried while nodes are overloaded. There is no limit once it has been parked.
  Time admit_by;
  bool withdraws = false;
  /// The withdrawal, counted among the batch's flights from 1, if its answer also settles all before it.
  std::size_t settling_flight = 0;

  /// For a request that is sent now. A wait beyond the protocol's limit seems to stay just short of its end.
  rpc::Wait to_send(Time now) const {
    using std::chrono::milliseconds;
    const auto count = [](Clock::duration span) {
      return static_cast<std::uint64_t>(std::chrono::ceil<milliseconds>(std::max(span, {})).count());
    };
    rpc::Wait wait;
    wait.waited_ms = std::min(count(now - began), rpc::kMaxWaitMs - 2 * rpc::kMaxParkMs);
    wait.wait_ms = std::min(wait.waited_ms + count(ends - now), rpc::kMaxWaitMs);
    wait.park_ms = rpc::kMaxParkMs;
    wait.withdraws = withdraws;
    wait.known = known;
    return wait;
  }
};

}  // namespace dkv::client
