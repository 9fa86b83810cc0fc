// Routes the operations of batches to their shards, and coalesces them into requests, because a request costs
// both sides more than an operation does.
//
// Operations for one shard gather until somebody waits or the request is long enough. While a similar request
// is in flight they gather on, for a millisecond at most (Nagle's algorithm, RFC 896). Otherwise callers who
// submit one operation at a time would stay split into small requests. Reads and writes gather separately,
// but leave in the order of submission: the shard's open request of the other kind is sent first.
//
// A client's only batch has nothing to gather with. It takes one request for each node, which splits it.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "gateway/client/requests/retry_queue.hpp"
#include "gateway/client/routing/cluster.hpp"

namespace dkv::client {

class Sender {
 public:
  /// The references must outlive it. `random` spreads the choices among replicas.
  Sender(const ClientOptions& options, Cluster& cluster, PendingBatches& batches, FlightTable& flights,
         RetryQueue& retries, std::uint64_t random)
      : options_(options),
        cluster_(cluster),
        batches_(batches),
        flights_(flights),
        retries_(retries),
        rotation_(random % 997) {}

  /// The share leaves with the next flush() or send_due(), or earlier. Without a topology it waits for one.
  void dispatch(Batch& batch, const Share& share);
  /// Like dispatch(), for a share that has waited. Fails idempotent writes that are too old to be repeated,
  /// and abandoned batches, which could overtake their caller's next write.
  void redispatch(const Share& share);

  /// Sends all that has gathered.
  void flush();
  /// Sends what has no reason to gather on.
  void send_due(Time now);
  Time next_due() const;

  /// The shares that wait for the first topology.
  std::size_t unrouted() const { return unrouted_.size(); }
  void dispatch_unrouted();
  /// Call it while the client is locked out. Fails the shares whose login grace is over.
  void fail_unrouted(Time now);
  /// Forgets those of completed batches.
  void prune_unrouted();

 private:
  /// A request that is still open for more.
  struct Gathering {
    Target target;
    bool writes = false;
    ReadMode read = ReadMode::linearizable;
    AckMode ack = AckMode::committed;
    std::vector<Share> shares;
    std::size_t operations = 0;
    std::size_t bytes = 0;
    Time since;  // its first operation
    bool atomic = false;
    OnceId once{};  // of an atomic batch; otherwise only the client id counts
    bool answers_early = false;
    std::optional<rpc::Wait> wait{};
  };

  bool goes_by_node(const Batch& batch) const;
  void part(Batch& batch, const Share& share);
  Target target_of(const Batch& batch, std::uint32_t place);
  void send_alone(const Batch& batch, const Share& share, bool has_writes);
  void gather(Batch& batch, const Share& share);
  Gathering& gathering_for(const Target& target, bool writes, const Batch& batch);
  void send(Gathering& gathering);
  std::uint64_t request_id_for(const Gathering& open);
  void send_release(const Target& target, const Release& release);
  std::shared_ptr<const Session> session_of(const Gathering& gathering);

  const ClientOptions& options_;
  Cluster& cluster_;
  PendingBatches& batches_;
  FlightTable& flights_;
  RetryQueue& retries_;
  std::vector<Gathering> gathering_;
  std::vector<std::pair<Target, std::uint32_t>> targets_;  // part()'s own
  std::vector<Share> unrouted_;
  std::uint64_t rotation_;  // takes turns among replicas
};

}  // namespace dkv::client
