// Applies a node's reply to the batches of a flight. Each operation is finished, or queued for a retry by the
// rule of messages/retry.hpp: at once after `moved`, otherwise after a pause.
#pragma once

#include <span>

#include "gateway/client/requests/retry_queue.hpp"
#include "gateway/client/routing/cluster.hpp"

namespace dkv::client {

/// Every flight that it gets has left the FlightTable.
class ReplyHandler {
 public:
  /// The references must outlive it.
  ReplyHandler(Cluster& cluster, PendingBatches& batches, RetryQueue& retries)
      : cluster_(cluster), batches_(batches), retries_(retries) {}

  /// Moves the results out of `reply`. A topology counts as unexpected here.
  void on_reply(const Flight& flight, rpc::Reply& reply);
  /// For a flight that has been sent again. It takes only outcomes, and leaves the rest to the later attempt.
  void on_late_reply(const Flight& flight, rpc::Reply& reply);
  /// The whole request has failed.
  void on_error(const Flight& flight, const Error& error);
  /// The request was not executed. It is retried for a grace period, and then fails as unauthenticated.
  void on_refused_login(const Flight& flight);

 private:
  void on_results(const Flight& flight, std::span<OperationResult> results);
  void on_repeat(Batch& batch, const Share& share);
  void on_share(Peer sender, const Share& share, std::span<OperationResult> results, bool overflow);

  Cluster& cluster_;
  PendingBatches& batches_;
  RetryQueue& retries_;
};

}  // namespace dkv::client
