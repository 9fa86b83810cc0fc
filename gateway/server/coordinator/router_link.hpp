// Connects a client to the router of its own node, and wakes the client's thread.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "actors/flow/read_charge.hpp"
#include "actors/runtime/call.hpp"
#include "actors/runtime/descriptor.hpp"
#include "gateway/client/connections/local_node.hpp"

namespace dkv {

class ShardOutages;

/// Only wake() is for other threads than the client's.
class RouterLink final : public client::LocalNode {
 public:
  struct Options {
    std::string endpoint;
    /// See ZmqWorld::submit().
    std::function<void(CallPtr)> submit;
    /// Values that shards have read and the client has not received. Copies of the options share the total.
    BudgetPtr read_values = make_budget(kMaxReplyValueBytes);
    int max_queued_replies = 2;
    std::shared_ptr<ShardOutages> outages{};  // optional

    /// Counts the values that the request will read in `read_values`, until its charge is destroyed.
    void charge(Call& call) const;
  };

  /// Throws std::system_error if the system has no descriptors left.
  explicit RouterLink(Options options);

  /// An Origin::connection that no other call has had.
  static std::string new_connection();
  /// A call with its own copy of the keys and values, so that a shard may keep it after its sender has ended.
  static CallPtr independent_call(const rpc::Request& request, std::function<void(CallPtr)> on_reply);

  const std::string& endpoint() const override { return options_.endpoint; }
  int max_queued_replies() const override { return options_.max_queued_replies; }
  void send(const rpc::Request& request) override;
  /// The requests since the last flush keep their order on each shard. Later ones may overtake them.
  void flush() override;
  int descriptor() const override { return replies_->event.get(); }
  std::optional<rpc::Reply> receive() override;
  void note_outage(ShardId shard, ReadMode read, const std::string& problem) override;
  Result<void> check_outage(ShardId shard, ReadMode read) override;

  /// The Origin::sender of the next requests.
  void set_sender(std::uint64_t sender) { sender_ = sender; }
  /// Between these two, every attempt of an idempotent call has that call's sender, who holds its outcomes.
  void begin_call(const Call& call);
  void end_call(const Call& call);
  /// Lets the router refuse the requests so far, unless they have begun.
  void abandon();
  /// Forgets all requests, so that a new client gets no replies of the old one.
  void reset();
  /// Keeps the client from blocking until clear_wake().
  void wake();
  void clear_wake();

 private:
  /// The calls share it, because a reply may come after the link has ended.
  struct Replies {
    explicit Replies(int descriptor) : event(descriptor) {}
    /// Requires `mutex`.
    void update_event();

    Descriptor event;
    std::mutex mutex{};
    std::deque<CallPtr> answered{};
    std::uint64_t resets = 0;  // only the client's thread changes it
    bool is_woken = false;
    bool is_readable = false;  // `event`
  };

  const Options options_;
  const std::shared_ptr<Replies> replies_;
  std::vector<CallPtr> unsent_;
  std::uint64_t sender_ = 0;
  std::multimap<std::uint64_t, SenderId> sender_by_client_;
  std::shared_ptr<std::atomic<bool>> abandoned_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace dkv
