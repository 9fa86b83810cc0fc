// Where the calls of one request thread come in and go out. Their replies are counted here.
#pragma once

#include <chrono>
#include <vector>

#include "actors/runtime/zmq/call_scheduler.hpp"
#include "actors/runtime/zmq/local_door.hpp"
#include "actors/runtime/zmq/rpc/rpc_door.hpp"

namespace dkv::runtime {

class Doors {
 public:
  Doors(Shared& shared, std::size_t thread, LocalDoor& local, RpcPort& port)
      : shared_(shared),
        thread_(thread),
        measures_(shared.options.measures->threads.at(thread)),
        local_(local),
        scheduler_(shared, measures_),
        rpc_(shared, thread, port) {}

  RpcDoor& rpc() { return rpc_; }
  CallScheduler& scheduler() { return scheduler_; }
  ThreadMeasures& measures() { return measures_; }

  /// Call it on the thread, before its first turn.
  void enter() { local_.enter(thread_); }
  /// Appends the new calls of one turn.
  void drain(std::vector<Envelope>& arrived, TimePoint now) {
    local_.drain(thread_, arrived, now);
    if (rpc_.has_requests()) rpc_.drain(arrived, now);
  }
  /// Whether there are calls that can run, and that no descriptor announces.
  bool has_calls() const {
    return local_.has_calls(thread_) || !scheduler_.empty() || (rpc_.has_requests() && rpc_.can_drain());
  }
  /// Returns an answered call to the door that it came from.
  void reply(CallPtr call, TimePoint now);

  /// From now on requests are answered with `unavailable`.
  void refuse_requests() {
    rpc_.refuse_requests();
    local_.refuse(thread_);
  }
  /// Whether a client still waits for a reply.
  bool owes_replies() const { return rpc_.owes_replies() || local_.owes_replies(thread_); }

 private:
  void complete_report(Call& call, TimePoint now) const;
  void note_if_slow(Call& call, TimePoint now);
  std::string top_report(rpc::TopDetail detail) const;

  Shared& shared_;
  const std::size_t thread_;
  ThreadMeasures& measures_;
  LocalDoor& local_;
  CallScheduler scheduler_;
  RpcDoor rpc_;
  const TimePoint started_at_ = boot_now();
};

}  // namespace dkv::runtime
