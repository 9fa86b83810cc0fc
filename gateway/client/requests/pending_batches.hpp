// A client's batches, from submission until the caller takes their results. It validates operations and
// gives writes their idempotency numbers. It sends nothing.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "gateway/client/requests/batch_table.hpp"
#include "gateway/client/requests/releaser.hpp"

namespace dkv::client {

class PendingBatches {
 public:
  /// Whether a batch copies its keys and values, or the caller keeps them alive until it completes.
  enum class Storage : std::uint8_t { copied, borrowed };

  /// `options` must outlive it.
  explicit PendingBatches(const ClientOptions& options);

  /// Invalid operations are finished at once, and `order` lists the others. Requires !is_full().
  Batch& open(std::span<const Operation> operations, CallOptions how, bool atomic, Storage storage);
  std::size_t size() const { return table_.size(); }
  bool is_full() const { return table_.is_full(); }
  /// Null once the batch has completed.
  Batch* find(Ticket ticket) { return table_.find(ticket); }
  /// The batch with the earliest deadline. Null if there is none.
  Batch* most_urgent() const { return table_.most_urgent(); }
  void extend_most_urgent(Time deadline) { table_.extend_most_urgent(deadline); }
  /// From now on the waiting put is sent as a withdrawal, and has little time left.
  void withdraw(Batch& batch, std::size_t settling_flight);

  /// Call it after finishing operations. If they were the last, `batch` is invalid afterwards.
  void complete_if_done(Batch& batch);
  /// Batch::finish_unanswered() and complete_if_done(), unless the share's batch has completed.
  void fail(const Share& share, const Error& why, bool unsent);

  /// The completions that have not been taken.
  std::size_t completed() const { return completed_.size(); }
  /// Swaps the oldest one into `completion`, whose memory another batch will use. False if there is none.
  bool take_any(Completion& completion);
  std::optional<Completion> take(Ticket ticket);

  /// Counts a request with writes that went to the shard, and returns the release that should follow it, if
  /// any.
  std::optional<Release> release_after(OnceId once, ShardId shard, std::size_t operations);

 private:
  Batch& new_batch(std::size_t operations);
  void number_writes(Batch& batch, const CallOptions& how);
  void begin_wait(Batch& batch, const CallOptions& how);
  bool is_automatic(OnceId once) const { return once && once.client_id == next_once_.client_id; }

  const ClientOptions& options_;
  BatchTable table_;
  std::deque<Completion> completed_;
  std::vector<std::vector<OperationResult>> spare_results_;  // empty ones with memory, for the next batches
  OnceId next_once_;                                         // the next automatic number
  Releaser releaser_;
};

}  // namespace dkv::client
