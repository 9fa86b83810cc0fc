// Holds operations until the order guards that precede them on their shard have been answered. Each shard
// goes on by itself, so one that is down delays no other. See messages/order_guard.hpp.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "gateway/client/requests/sender.hpp"

namespace dkv::client {

class GuardQueue {
 public:
  /// Called when operations of a batch are ready. It must call `send`, and must not cause a call of hold() or
  /// release().
  using OnReady = std::function<void(Ticket, const std::function<void()>& send)>;

  /// The references must outlive it.
  GuardQueue(Cluster& cluster, PendingBatches& batches, Sender& sender)
      : cluster_(cluster), batches_(batches), sender_(sender) {}

  void on_ready(OnReady handler) { on_ready_ = std::move(handler); }

  /// Whether a new batch has guards, or could overtake one that has.
  bool must_hold(const Batch& batch) const {
    return !batch.guard_of.empty() || (!held_.empty() && orders_batches());
  }
  /// Sends the guards of a new batch, and holds its other operations.
  void hold(Batch& batch);
  /// Sends what no longer has to wait.
  void release();
  /// The number of batches.
  std::size_t size() const { return held_.size(); }

 private:
  struct Held {
    Ticket ticket;
    std::vector<std::uint32_t> places;
    std::size_t unfinished = SIZE_MAX;  // of the batch, at the last release
  };

  /// A node's batches come from different callers.
  bool orders_batches() const { return !cluster_.is_among_nodes(); }
  bool has_changed(const Held& held);
  ShardId shard_of(const Batch& batch, std::uint32_t place);
  void release(Held& held, std::set<ShardId>& blocked);

  Cluster& cluster_;
  PendingBatches& batches_;
  Sender& sender_;
  OnReady on_ready_ = [](Ticket, const std::function<void()>& send) { send(); };
  std::vector<Held> held_;  // in the order of submission
};

}  // namespace dkv::client
