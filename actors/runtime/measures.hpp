// What a node counts for those who watch over it: gateway/server/http shows it at /metrics. One thread
// counts, any thread reads, and neither waits.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "actors/runtime/time.hpp"
#include "messages/rpc.hpp"

namespace dkv {

class Tally {
 public:
  void add(std::uint64_t more = 1) { set(value() + more); }
  void set(std::uint64_t value) { value_.store(value, std::memory_order_relaxed); }
  std::uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

/// How long something took, over and over.
class Times {
 public:
  /// What a bucket holds at most; the last bucket has no bound.
  static constexpr std::array<Duration, 14> kBounds = {100us, 250us, 500us, 1ms,   2500us, 5ms, 10ms,
                                                       25ms,  50ms,  100ms, 250ms, 500ms,  1s,  5s};
  void add(Duration took);
  void add(const Times& more);
  const Tally& bucket(std::size_t place) const { return buckets_[place]; }
  const Tally& sum_us() const { return sum_us_; }

 private:
  std::array<Tally, kBounds.size() + 1> buckets_;
  Tally sum_us_;
};

/// What clients ask for: an operation (these come first), several unlike ones in one request, one on a lease,
/// a page of a scan, an operation that waits, or something about the node.
enum class Asked : std::uint8_t { several = kOperationCount, lease, scan, wait, node };
inline constexpr std::size_t kAskedKinds = static_cast<std::size_t>(Asked::node) + 1;
constexpr Asked asked_by(OpCode code) {
  return is_on_lease(code) ? Asked::lease
                           : static_cast<Asked>(key_operations_below(static_cast<std::size_t>(code)));
}
/// The value of the metric label `operation`.
std::string_view label_of(Asked asked);
Asked asked_by(const rpc::Request& request);

inline constexpr std::size_t kOutcomes = static_cast<std::size_t>(kLastErrc) + 1;

struct RequestMeasures {
  std::array<Tally, kOutcomes> outcomes;  // of operations, by Errc
  Times took;                             // requests, from their arrival until the reply leaves
  void add(const rpc::Reply& reply, Duration took);
  void add(const RequestMeasures& more);
};

/// Of one request thread. A request counts on the thread of its connection.
struct alignas(64) ThreadMeasures {
  std::array<RequestMeasures, kAskedKinds> http;
  std::array<RequestMeasures, kAskedKinds> rpc;
  Tally longest_turn_us;  // the most CPU time between two polls of its sockets
  Tally queued_calls;     // that wait for their turn
  Tally dropped_calls;    // whose callers had gone
  Tally busy_us;          // the time in turns, with or without a processor
  Tally cpu_us;
};

class CopyLatency;

/// Of one copy of a shard.
struct ShardMeasures {
  Times on_disk;       // a primary's frames of events, until they are on its disk
  Times committed;     // the same, until they are on every counted disk
  Tally led;           // how often this copy has begun to lead
  Tally memory_bytes;  // records that no checkpoint has written yet
  Tally checkpoints;
  Tally checkpoints_failed;
  Tally backed_up_ms;  // Unix time of the last backup that was reported to this copy; 0: none
  Tally followed_ms;   // likewise, of the last one that `backup --follow` reported to it as the primary
  Tally live_bytes;    // see ShardUsage
  Tally allocated_bytes;
  Tally compression_saved_bytes;
  Tally log_bytes;
  Tally compacting;  // 1 while a compaction runs
  Tally compactions;
  Tally compactions_failed;
  Tally disk_waits;           // reads that had to wait for the disk
  Tally scrubbed_ms;          // Unix time at which the last complete scrub ended; 0: none
  Tally scrub_bytes;          // read by scrubs
  Tally transaction_commits;  // see TransactionStatus
  Tally transaction_restarts;
  Tally leases;  // see KeyLeaseStatus
  Tally attached_keys;
  Tally leases_expired;
  Tally lease_bytes;       // the memory of leases and attached keys
  Tally max_lease_bytes;   // its limit, set by the primary
  Tally waiting_requests;  // parked until a key changes
  Tally reads;             // operations and scan pages that this copy has run
  Tally writes;            // operations in requests that write
  Tally thread;            // the request thread of its member

  /// Adds the waits for a replica, or with an empty name the syncs of this copy's log, for as long as the
  /// caller keeps `latency`.
  void show_latency(const std::string& replica, const std::shared_ptr<const CopyLatency>& latency);
  std::map<std::string, std::shared_ptr<const CopyLatency>> latencies() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::weak_ptr<const CopyLatency>> latencies_;
};

struct Measures {
  explicit Measures(std::size_t request_threads = 1) : threads(request_threads) {}

  std::vector<ThreadMeasures> threads;  // its size never changes
  Tally memory_budget;                  // --memory

  /// The sums over all threads, and the longest of their turns.
  std::unique_ptr<ThreadMeasures> total() const;

  /// The shard's, made where there are none.
  std::shared_ptr<ShardMeasures> of(const std::string& shard);
  void forget(const std::string& shard);
  std::map<std::string, std::shared_ptr<ShardMeasures>> shards() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<ShardMeasures>> shards_;
};

}  // namespace dkv
