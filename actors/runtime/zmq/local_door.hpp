// The port for calls from this process: those of the HTTP server and of the node's own clients.
//
// A call from the main thread joins the next turn without a lock. Other threads post theirs to its inbox.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>
#include <vector>

#include "actors/runtime/zmq/inbox.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kLocalDoor = 2;

class LocalDoor {
 public:
  explicit LocalDoor(Shared& shared) : shared_(shared) {}

  /// Before this, and after refuse(), calls are answered `unavailable`.
  void open(Inbox& main_inbox, std::thread::id main_thread);
  void refuse();

  /// See ZmqWorld for both.
  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout);
  void submit(CallPtr call);

  // From the main thread:
  bool has_calls() const { return !own_.empty(); }
  /// Adds the calls that the main thread has submitted.
  void drain(std::vector<Envelope>& arrived, TimePoint now);
  void reply(CallPtr call);
  bool owes_replies() const { return owed_ > 0; }

 private:
  Envelope envelope_of(CallPtr call, TimePoint now);

  Shared& shared_;
  std::atomic<std::thread::id> main_thread_{};  // set while open
  std::vector<CallPtr> own_;
  std::atomic<std::int64_t> owed_ = 0;
  std::mutex mutex_;
  Inbox* inbox_ = nullptr;  // set while open
};

}  // namespace dkv::runtime
