// An event loop's calls to the backend. It numbers them, so that a late reply finds nobody, lets writes wait
// briefly for each other, and carries out what Forwarding decides. Replies come to the mailbox.
#pragma once

#include <cstdint>
#include <vector>

#include "gateway/server/coordinator/backend.hpp"
#include "gateway/server/http/server/connection_table.hpp"
#include "gateway/server/http/server/mailbox.hpp"
#include "gateway/server/http/server/slice.hpp"

namespace dkv::http {

/// A call that has only a reply, for a request that the event loop ends itself.
CallPtr answered_call(rpc::Reply reply);

class CallQueue {
 public:
  /// No connection's call has this id.
  static constexpr std::uint64_t kNoSender = 0;

  /// The references must outlive it. `timeout`: for a reply. `retry_time`: see HttpServerOptions.
  CallQueue(std::size_t loop, ConnectionTable& connections, Mailbox& mailbox, Backend& backend,
            const Slice& slice, std::chrono::milliseconds timeout, std::chrono::milliseconds retry_time);

  /// Sends its key or batch where Forwarding says. The timeout starts at `start`.
  void ask(Held& held, Clock::time_point start);
  /// Makes the connection wait until `deadline` under a new id, without a call.
  void hold(Held& held, Clock::time_point deadline);
  /// Takes the reply in the connection's exchange. Returns true if its request needs another call.
  bool continues(Held& held);
  /// At the end of a pause: repeats the call, unless its time is over or it has been abandoned.
  bool repeats(Held& held);
  /// At the deadline of a call: adopts a later one, if the backend has set that for a slow transfer.
  bool extends(Held& held);
  /// The error of a call that has no reply at its deadline.
  Error timeout_error(const Held& held);
  /// The connection that waits for this reply, or null.
  Held* sender_of(std::uint64_t id) const;

  /// A call with the id kNoSender. Its reply precedes those of later calls.
  void add(rpc::Request request) { ready_.push_back(make_call(std::move(request))); }
  /// A call for this node's router.
  void add(CallPtr call) { ready_.push_back(std::move(call)); }
  void add(ClusterRequest request) { forwards_.push_back(std::move(request)); }
  /// See Backend::cancel_waits().
  void cancel(std::uint64_t id) { cancelled_.push_back(id); }

  /// Hands the backend all that may leave now.
  void submit();
  /// When submit() has something to do.
  Clock::time_point wake_at() const;

 private:
  void ask_cluster(Held& held, Clock::time_point start);
  void number(Held& held);
  void add_forward(const Held& held);
  bool continues_batch(Held& held);
  bool pauses(Held& held);
  void ask_again(Held& held);
  void submit_all(std::vector<CallPtr>& calls);
  void submit_one(CallPtr call);
  void submit_forwards();
  void set_on_reply(Call& call);
  void fail(std::uint64_t id);

  ConnectionTable& connections_;
  Mailbox& mailbox_;
  Backend& backend_;
  const Slice& slice_;
  const std::chrono::milliseconds timeout_;
  const std::chrono::milliseconds retry_time_;
  std::uint64_t last_id_;  // without the descriptor
  std::vector<CallPtr> ready_;
  std::vector<ClusterRequest> forwards_;
  std::vector<std::uint64_t> cancelled_;
  struct {
    std::vector<CallPtr> gathered;
    Clock::time_point until;
    std::size_t expected = 0;  // as many as were answered since the last ones left
  } writes_;
};

}  // namespace dkv::http
