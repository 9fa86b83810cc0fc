// A client of a distri-kv cluster over ZeroMQ. It fetches the topology from any node that answers, sends
// each key straight to its owner's primary, and follows MOVED.
//
//     dkv::Client client({.seeds = {"127.0.0.2:7001", "127.0.0.3:7001"}});
//     auto put = client.put("city", "Delhi");
//     auto got = client.get("city");       // got->value == "Delhi"
//
// Errors, beside those that the node answers (messages/result.hpp):
// - unavailable: no node could be asked within the deadline, and nothing was done;
// - unknown_outcome: a write was sent and not answered in time, or its connection was lost. It may have
// happened,
//   or may yet: it is never repeated here. Read the key before you decide. (With exactly_once it is repeated
//   until the deadline first.)
// - unauthenticated: the credentials are unreadable, or nodes have refused them for a second. The message
//   names the cause, and nothing was done.
//
// Not thread-safe: make one Client per thread. Only leases and locks use a background thread. All other
// progress happens inside its calls; a batch that was submitted waits for its answer, and for its retries,
// until the next wait. In a child of fork(), it opens new connections and forgets the submitted batches. All
// clients of a process share one ZeroMQ context with one I/O thread.
#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "gateway/client/lease.hpp"
#include "gateway/client/options.hpp"
#include "gateway/client/transaction.hpp"
#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace client {
class Dispatcher;
}
struct ReportedTopology;

struct GetResult {
  std::string value;
  Position version;
  std::uint64_t ttl_ms = 0;  // what is left of its time to live; 0: for ever
};

struct RecordResult : GetResult {
  std::string content_type;  // empty: none
  LeaseId lease{};           // false: none
};

struct PrefixResult {
  std::vector<rpc::ScanItem> items;  // in key order
  Position etag;                     // zero if there are none
};

struct PutResult {
  Position version;
  bool created = false;  // the key was missing before
};

struct RemoveResult {
  Position version;
};

struct TouchResult {
  Position version;
};

struct IncrementResult {
  std::int64_t number = 0;  // after it
  Position version;
};

/// A request of the backup and verify commands, and the rpc endpoint of the node that is to answer it.
struct MaintenanceCall {
  std::string endpoint;
  rpc::Maintenance request;
  ReadMode read = ReadMode::linearizable;
};

class Client {
 public:
  explicit Client(ClientOptions options);
  ~Client();
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;

  /// Errors: not_found for a missing key.
  Result<GetResult> get(std::string_view key, CallOptions options = {});
  /// The same with the value's content type, which may cost the node a second look-up.
  Result<RecordResult> get_record(std::string_view key, CallOptions options = {});
  /// Errors: condition_failed. (Who wants to know what is there instead: execute().)
  Result<PutResult> put(std::string_view key, std::string_view value, Condition condition = {}, Ttl ttl = {},
                        CallOptions options = {}, std::string_view content_type = {});
  /// Errors: not_found for a missing key; with a condition it is condition_failed.
  Result<RemoveResult> remove(std::string_view key, Condition condition = {}, CallOptions options = {});
  /// Adds to the number that the key holds in decimal, 0 when it is missing. Errors: not_a_counter when it
  /// holds none, or the sum does not fit into 64 bits; condition_failed, also for a sum out of `bounds`.
  /// `ttl` applies only if this creates the counter.
  Result<IncrementResult> increment(std::string_view key, std::int64_t amount = 1, CallOptions options = {},
                                    Condition condition = {}, Bounds bounds = {}, Ttl ttl = {});

  /// Gives the record that is there another time to live, or none. Errors: not_found for a missing key; with
  /// a condition it is condition_failed.
  Result<TouchResult> touch(std::string_view key, Ttl ttl, CallOptions options = {},
                            Condition condition = {});

  /// Like put() and touch(), but the key is deleted when the lease ends. In a batch, use Operation::attach().
  /// Errors: also lease_ended.
  Result<PutResult> put_with_lease(std::string_view key, std::string_view value, const LeaseId& lease,
                                   Condition condition = {}, CallOptions options = {},
                                   std::string_view content_type = {});
  Result<TouchResult> touch_with_lease(std::string_view key, const LeaseId& lease, CallOptions options = {},
                                       Condition condition = {});

  /// Creates a lease of 2 s to 24 h, and renews it in the background.
  Result<Lease> lease(std::chrono::milliseconds ttl);
  /// Creates a lease that the caller renews. It is in the slot of `key`, by default in a random durable one.
  Result<LeaseId> grant_lease(std::chrono::milliseconds ttl, std::string_view key = {});
  /// Errors of both: lease_ended. A revocation that had to be sent again may report that too.
  Result<void> renew_lease(const LeaseId& id);
  Result<void> revoke_lease(const LeaseId& id);

  /// Waits until the key is free and all earlier waiters have had it, and creates it. The result is held().
  /// After an error no lock stays, unless the cluster cannot be reached: then it expires.
  /// Errors: condition_failed at the timeout, or the error of an outage that has lasted until then; aborted if
  /// it was cancelled.
  Result<Lock> lock(std::string_view key, const LockOptions& options = {});

  /// Waits while the key has this version, or with zero while it is missing. Returns the current record, also
  /// at the timeout. It may skip versions. Submitted batches go on meanwhile. Errors: not_found.
  Result<RecordResult> wait(std::string_view key, Position version, std::chrono::milliseconds timeout);
  /// The same for all keys with the prefix, which it reads atomically. It also uses the nodes' HTTP ports.
  /// Submitted batches go on only during its reads. Errors: too_large for more than 1,000 keys or 4 MiB.
  Result<PrefixResult> wait_prefix(std::string_view prefix, Position etag, std::chrono::milliseconds timeout);

  /// Any number of operations on any keys, together; one result each, in their order. Each is answered
  /// for itself: some may fail where others succeed. Those of one shard run in their order as long as none
  /// has to be sent again; where an order matters, wait for the first answer. If there are both a check and a
  /// write, nothing runs, and every result is bad_request: use execute_atomically().
  std::vector<OperationResult> execute(std::span<const Operation> operations, CallOptions options = {});

  /// The same as one step: all of them are done, or none; each sees what those before it did, and nothing of
  /// others comes in between. Any keys; at most 4,096 operations and 4 MiB, or 17 MiB within one slot.
  /// When one is not done its result says why, and the others' say aborted. (A missing key is an answer, of a
  /// get and of a remove without a condition.)
  std::vector<OperationResult> execute_atomically(std::span<const Operation> operations,
                                                  CallOptions options = {});

  /// Runs `function(Transaction&)`, which returns a Result, and commits its writes atomically, at most once.
  /// If what it has read changes first, it runs again after a random pause, so it should have no other
  /// effects. Returns the function's result; an error or an exception writes nothing. Of `options`, only
  /// `ack` and `session` count. No rerun starts after `timeout`, by default the client's deadline. Errors:
  /// aborted, for a conflict at the timeout; condition_failed, from an added operation; unknown_outcome, if
  /// the commit was resent until the client's deadline without an answer.
  template <class Function>
  auto transact(Function&& function, const CallOptions& options = {},
                std::optional<std::chrono::milliseconds> timeout = std::nullopt) {
    using Returned = std::invoke_result_t<Function&, Transaction&>;
    std::optional<Returned> returned;
    const auto run_once = [&](Transaction& transaction) -> Result<void> {
      if (!returned.emplace(function(transaction))) return returned->error();
      return {};
    };
    const Result<void> done = run_transaction(run_once, options, timeout.value_or(deadline_));
    return done ? std::move(*returned) : Returned(done.error());
  }

  /// What a request of operations asks for, in its modes and by its names: execute_atomically() or execute().
  std::vector<OperationResult> execute_request(const rpc::Request& request,
                                               std::shared_ptr<Session> session = nullptr,
                                               std::size_t most_value_bytes = SIZE_MAX);

  /// One page of the cluster's records, in the order of their keys. A page may be shorter than its limit, as
  /// at about 1 MiB, and has a cursor then as long as there is more. Keys that are there throughout all pages
  /// are neither skipped nor repeated, whatever happens meanwhile; each shard's part of a page is of one
  /// moment. Errors: bad_request for a limit out of range, unavailable.
  Result<ScanResult> scan(const ScanOptions& options);

  /// Removes all keys of a range that are there when it begins, in one call after the other as long as there
  /// is a cursor. Not atomic: others may read and write meanwhile, and a key that they write may be removed
  /// or stay. It may be broken off, and begun again. A call begins no page after half of the deadline.
  /// Errors: bad_request where nothing limits the range and `everything` was not said; others only if no key
  /// was removed.
  Result<RemovedKeys> remove_all(const RemoveOptions& options, const CallOptions& call = {});

  /// Takes operations without waiting for their results; keys and values are copied. What is submitted
  /// gathers into common frames, up to 256 operations or 64 KiB each, and the last of them leaves with the
  /// next wait (wait_any(): the next that finds nothing finished yet), or with flush(). Waits only while
  /// ClientOptions::max_in_flight frames are on their way, or so many batches wait for the first topology.
  Ticket submit(std::span<const Operation> operations, CallOptions options = {});
  /// For execute_atomically()'s.
  Ticket submit_atomically(std::span<const Operation> operations, CallOptions options = {});
  /// Sends now what submit() has gathered: for who will not wait soon.
  void flush();
  /// The next batch to be finished, of any, within `timeout`; 0 takes in what has arrived. Every batch is, by
  /// its deadline. Errors: bad_request when nothing was submitted that was not waited for, unavailable when
  /// none finished within `timeout`.
  Result<Completion> wait_any(std::chrono::milliseconds timeout);
  /// The same into a completion of before, whose memory is used again.
  Result<void> wait_any(std::chrono::milliseconds timeout, Completion& completion);
  /// Errors: bad_request for a ticket that was waited for already.
  Result<Completion> wait(Ticket ticket);
  /// Returns all finished batches. If there is none, it first waits for any event, at most until `until`.
  std::vector<Completion> poll(std::chrono::steady_clock::time_point until);
  /// Finishes a batch now, with the results that its deadline would give. Ignores one that has finished.
  /// A waiting put first leaves its queue, and finishes within 0.5 s or at a second call. Its result is then
  /// its outcome, or unavailable if it was not done.
  void cancel(Ticket ticket);

  /// The topology that this client goes by; fetched when it has none yet. Errors: unavailable.
  Result<TopologyPtr> topology();
  /// What a node says of itself, by its rpc endpoint. With credentials it includes `security`.
  /// Errors: unavailable.
  Result<NodeStatus> status(const std::string& endpoint);
  /// The same of many, asked all at once: nodes that do not answer cost one deadline together.
  std::vector<Result<NodeStatus>> status(std::span<const std::string> endpoints);
  /// Like status(), with `disk` and each member's `damage`.
  std::vector<Result<NodeStatus>> status_with_disk(std::span<const std::string> endpoints);
  /// Like status_with_disk(), with `usage` too, and with `trust` if the client has credentials.
  std::vector<Result<NodeStatus>> status_with_usage(std::span<const std::string> endpoints);
  /// Like status(), with only the `quotas` that this user may see.
  std::vector<Result<NodeStatus>> quotas(std::span<const std::string> endpoints);
  /// Each node's report of slow disks and replicas, in the encoding of messages/README.md. Errors: as
  /// maintain().
  std::vector<Result<std::string>> slow_reports(std::span<const std::string> endpoints, bool with_requests);
  /// Likewise, each node's resources. With `samples`, it samples its requests, and reports the busiest keys.
  std::vector<Result<std::string>> top_reports(std::span<const std::string> endpoints, bool samples);
  /// Likewise, filler from each node that is larger than a network packet.
  std::vector<Result<std::string>> large_replies(std::span<const std::string> endpoints);
  /// Asks this node for its topology, and goes by it from then on if it is newer. Returns the newest known.
  /// Errors: unavailable when it does not answer.
  Result<TopologyPtr> topology_of(const std::string& endpoint);
  /// The same with what concerns operators alone, such as where slots are to be; this client does not go by
  /// it. Errors: also bad_request, from a node of an unsupported release; unavailable if the node
  /// belongs to another cluster than this client.
  Result<Topology> whole_topology_of(const std::string& endpoint);
  /// The same with the founders of the node's cluster (topology/identity.hpp).
  Result<ReportedTopology> reported_topology_of(const std::string& endpoint);
  /// What an operator wants of a shard (messages/rpc.hpp), asked of this one node; its text, once it is done.
  /// Errors: what the node answers; unavailable when it was not asked; unknown_outcome without an answer
  /// within the deadline: it may have happened, or may yet.
  Result<std::string> control(const std::string& endpoint, rpc::Control control);
  /// Sends all calls at once, and returns their answers in order. Nothing is retried. Errors: what a node
  /// answers; unavailable without an answer within the deadline.
  std::vector<Result<std::string>> maintain(std::vector<MaintenanceCall> calls);

 private:
  Result<ReportedTopology> ask_for_whole_topology(const std::string& endpoint, bool with_founders);
  Result<void> run_transaction(const std::function<Result<void>(Transaction&)>& function,
                               const CallOptions& options, std::chrono::milliseconds timeout);
  /// Starts afresh in a child of fork().
  client::Dispatcher& dispatcher();
  Lease keep(const LeaseId& id, std::chrono::nanoseconds sent_at);
  Result<Lock> try_lock(std::string_view key, const LockOptions& options, std::chrono::milliseconds wait,
                        const std::function<bool()>& is_cancelled);
  OperationResult run(const Operation& operation, CallOptions options);
  Result<rpc::Reply> ask(const std::string& endpoint, rpc::Type type,
                         std::shared_ptr<const rpc::Control> control = nullptr);

  std::chrono::milliseconds deadline_;
  std::shared_ptr<client::Dispatcher> dispatcher_;  // shared with its leases
  std::shared_ptr<client::Renewer> renewer_;        // from the first lease on
};

}  // namespace dkv
