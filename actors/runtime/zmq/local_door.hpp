// The port for calls from this process: those of the HTTP server and of the node's own clients.
//
// A call from a request thread joins that thread's next turn without a lock. Other threads post theirs to the
// inbox of the call's connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

#include "actors/runtime/zmq/inbox.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kLocalDoor = 2;

class LocalDoor {
 public:
  explicit LocalDoor(Shared& shared) : shared_(shared), lanes_(shared.options.threads) {}

  /// Before this, and after refuse(), calls for that request thread are answered `unavailable`.
  void open(std::size_t thread, Inbox& inbox);

  /// See ZmqWorld for both.
  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout);
  void submit(CallPtr call);

  // On the request thread of that number:
  void enter(std::size_t thread);
  void refuse(std::size_t thread);
  bool has_calls(std::size_t thread) const { return !lanes_[thread].own.empty(); }
  /// Adds the calls that the thread itself has submitted.
  void drain(std::size_t thread, std::vector<Envelope>& arrived, TimePoint now);
  void reply(CallPtr call);
  bool owes_replies(std::size_t thread) const { return lanes_[thread].owed > 0; }

 private:
  struct alignas(64) Lane {
    std::vector<CallPtr> own;
    std::atomic<std::int64_t> owed = 0;
    std::mutex mutex;                     // for changing `inbox`, and for posting to it
    std::atomic<Inbox*> inbox = nullptr;  // set while open
  };

  Envelope envelope_of(CallPtr call, TimePoint now);

  Shared& shared_;
  std::vector<Lane> lanes_;
};

}  // namespace dkv::runtime
