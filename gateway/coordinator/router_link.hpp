// Connects a client to the router of its own node, and wakes the client's thread.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <mutex>

#include "actors/runtime/descriptor.hpp"
#include "gateway/client/local_node.hpp"
#include "messages/content_type.hpp"
#include "messages/read_charge.hpp"
#include "messages/rpc.hpp"

namespace dkv {

/// Must outlive the replies to what it has submitted. Only wake() is for other threads than the client's.
class RouterLink final : public client::LocalNode {
 public:
  struct Options {
    std::string endpoint;
    /// See ZmqWorld::submit_in_order().
    std::function<void(std::vector<rpc::Request>, std::function<void(rpc::Reply)>)> submit;
    /// Values that shards have read and the client has not received. Copies of the options share the total.
    std::size_t max_read_bytes = kMaxReplyValueBytes;
    std::shared_ptr<ReadCharge::Total> read_bytes = std::make_shared<ReadCharge::Total>(0);
    int max_queued_replies = 2;
  };

  /// Throws std::system_error if the system has no descriptors left.
  explicit RouterLink(Options options);

  const std::string& endpoint() const override { return options_.endpoint; }
  int max_queued_replies() const override { return options_.max_queued_replies; }
  void send(std::string bytes) override;
  /// The requests since the last flush keep their order on each shard. Later ones may overtake them.
  void flush() override;
  int descriptor() const override { return event_.get(); }
  std::string receive() override;

  /// Forgets all requests, so that a new client gets no replies of the old one.
  void reset();
  /// Keeps the client from blocking until clear_wake().
  void wake();
  /// Has no effect while replies wait.
  void clear_wake();

 private:
  struct Unanswered {
    std::uint64_t client_request_id = 0;
    std::chrono::steady_clock::time_point since;
    TypedPlaces typed;
    std::shared_ptr<ReadCharge> charge;  // null without gets
  };

  void add_reply(rpc::Reply reply);

  const Options options_;
  Descriptor event_;
  std::vector<rpc::Request> unsent_;
  std::map<std::uint64_t, Unanswered> unanswered_;  // by the id that the router sees
  std::uint64_t last_id_ = 0;

  std::mutex mutex_;
  std::deque<rpc::Reply> replies_;
  bool is_awake_ = false;  // event_ is readable
};

}  // namespace dkv
