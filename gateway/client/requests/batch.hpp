// The operations of one submit() or execute(), and their results so far. A *place* is an index into them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gateway/client/connections/login_grace.hpp"
#include "gateway/client/connections/transport.hpp"
#include "gateway/client/options.hpp"
#include "gateway/client/requests/batch_wait.hpp"
#include "gateway/client/requests/overtime.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::client {

/// So that a clock's range is enough for any timeout.
inline constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::hours(24 * 365 * 100);

/// Whether it needs an idempotency number to be sent again. Operations on leases do not.
inline bool is_unsafe_to_repeat(const Operation& operation) {
  return writes(operation) && !is_on_lease(operation.code);
}

struct Target {
  Peer peer;
  ShardId shard;  // zero: any of the node's, which splits the request
  auto operator<=>(const Target&) const = default;
};

/// Operations of a batch that are sent or retried together: a range of its `order` that no other share uses.
/// A share may outlive its batch.
struct Share {
  Ticket ticket;
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  std::optional<Target> target;  // empty: the topology decides
};

struct Batch {
  std::string storage;  // the bytes of keys and values
  std::vector<Operation> operations;
  std::vector<OperationResult> results;  // of an unfinished operation: why its last try failed
  std::vector<bool> finished;
  std::size_t unfinished = 0;
  ReadMode read = ReadMode::linearizable;
  AckMode ack = AckMode::committed;
  bool atomic = false;                // all or nothing: always sent as a whole, in a frame of its own
  bool answers_early = false;         // see CallOptions
  std::size_t value_room = SIZE_MAX;  // for what gets find
  Time began;
  Time deadline;
  Time cancel_at;                                // see Dispatcher::plan_cancel()
  const std::atomic<bool>* abandoned = nullptr;  // likewise
  Overtime overtime;
  Time last_retry;               // see CallOptions
  OnceId once;                   // its writes may be sent again; an atomic batch's name
  bool has_callers_key = false;  // `once` is not automatic
  std::vector<bool> unanswered;  // of those: was sent without an answer, and may have been done
  std::shared_ptr<Session> session;
  std::function<bool(Ticket, std::size_t)> reserve_value;  // see CallOptions
  std::vector<std::uint32_t> order;  // places of operations, share by share; each try adds its own
  std::uint32_t setbacks = 0;        // so far: the pause grows with them
  std::uint32_t moves = 0;
  /// Its replies are large, and a node discards those that exceed its buffer: one request at a time per node.
  bool is_paced = false;
  bool was_cut = false;  // its operations for one shard did not fit into one request
  LoginGrace login_grace;
  std::vector<std::uint64_t> flights;  // that it was sent in; the answered ones too
  std::size_t replies = 0;             // to those flights
  Peer last_peer;                      // of the last of them
  std::uint64_t next_number = 0;       // the client's next automatic number when it began
  std::unique_ptr<BatchWait> wait;     // null unless it waits
  /// See OrderGuard. The guards follow the caller's operations. Empty if there are none.
  std::vector<std::optional<std::uint32_t>> guard_of;

  // BatchTable's own.
  Ticket ticket;
  Batch* older = nullptr;
  Batch* younger = nullptr;
  bool has_own_deadline = false;

  /// Valid until the next share_of().
  std::span<const std::uint32_t> places_of(const Share& share) const {
    return std::span(order).subspan(share.first, share.count);
  }
  /// About what the share takes in a request.
  std::size_t bytes_of(const Share& share) const;
  /// A new share, without a target.
  Share share_of(std::span<const std::uint32_t> places);
  /// Whether it is atomic and writes. Its reads then share the outcome of its writes.
  bool writes_as_one() const;
  /// Whether no more of it may be sent. A wait does not count, because its withdrawal must reach the shard.
  bool is_abandoned() const { return abandoned != nullptr && *abandoned && !wait; }
  /// Whether any copy of the shard may answer the operation.
  bool reads_replica(std::uint32_t place) const {
    return read == ReadMode::replica && !writes(operations[place]) && !atomic;
  }
  /// The place after the caller's operations.
  std::uint32_t first_guard() const {
    return static_cast<std::uint32_t>(guard_of.empty() ? operations.size() : guard_of.size());
  }
  /// The operation's result, if its guard has failed.
  std::optional<OperationResult> refusal_by_guard(std::uint32_t place) const;

  /// Notes that the operation was sent and may have been done. An atomic batch's checks share that doubt.
  void mark_unanswered(std::uint32_t place);
  /// The key whose shard gets the operation. An atomic batch goes to its home.
  std::string_view routing_key(std::uint32_t place, const Topology& topology) const {
    return atomic ? home_key(topology, operations) : operations[place].key;
  }

  /// Sets the final result of an operation. The first one counts.
  void finish(std::uint32_t place, OperationResult&& result);
  void finish_unknown(std::uint32_t place, Errc cause, const std::string& why);
  /// Fails the share with `why`, except that writes which may have arrived get unknown_outcome.
  /// `unsent`: the latest attempt was certainly not executed.
  void finish_unanswered(const Share& share, const Error& why, bool unsent);
  /// Fails all remaining operations with their last problem, or else with `never_sent`.
  /// Requires that none is in flight.
  void finish_expired(const Error& never_sent);
};

}  // namespace dkv::client
