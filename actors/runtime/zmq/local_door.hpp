// The local door: how threads that are no actors (the HTTP server's) ask this node's router, and wait or not.
//
// A request goes into the main thread's inbox like any message. Its reply finds the asker by a number of this
// door's own; when the asker has given up, a late reply finds nobody, whatever request ids the callers chose.
//
// Who does not wait gives requests by the batch, and gets the replies of a turn together.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <unordered_map>
#include <vector>

#include "actors/runtime/zmq/inbox.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kLocalDoor = 2;

class LocalDoor {
 public:
  using OnReply = std::function<void(rpc::Reply)>;

  explicit LocalDoor(Shared& shared) : shared_(shared) {}

  /// From now on calls go to this inbox; before, and after close(), they are answered `unavailable`.
  void open(Inbox& main_inbox);
  /// No new calls.
  void refuse();
  /// Answers all who still wait, and lets go of the inbox.
  void close();

  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout);
  void submit(std::vector<rpc::Request> requests);
  /// Returns the number under which the requests wait.
  std::uint64_t submit_in_order(std::vector<rpc::Request> requests, OnReply on_reply);
  // From the main thread:
  void reply(ClientReply&& reply);
  /// Hands out the replies to what was submitted.
  void end_turn();
  std::uint64_t owed();

 private:
  /// Requests that the shards treat as those of one connection.
  struct Group {
    OnReply on_reply;  // runs under the mutex
    std::size_t unanswered = 0;
  };

  Envelope envelope_of(std::string connection, rpc::Request&& request) const;

  Shared& shared_;
  std::vector<rpc::Reply> replies_;  // of this turn, to what was submitted; the main thread's own
  std::mutex mutex_;
  Inbox* inbox_ = nullptr;  // set while open
  bool refusing_ = false;
  std::uint64_t last_number_ = 0;
  std::unordered_map<std::uint64_t, Group> waiting_;
  std::uint64_t submitted_ = 0;  // and not replied to
};

}  // namespace dkv::runtime
