// Samples a node's operations for `distrikv top`. A report turns it on, and it turns itself off when reports
// end. While it is off, a port only tests is_on().
//
// An operation is counted once, by the node that the client sent it to, because only that node knows the
// client. It is counted with its reply, which has the size of a read. Equal calls give equal reports.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "actors/runtime/time.hpp"
#include "messages/admin/top.hpp"
#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv {

class TrafficSampler;

/// What the sampler needs of a request until its reply. It holds no values, and must not outlive the sampler.
class SampledRequest {
 public:
  SampledRequest(TrafficSampler& sampler, const Caller& caller, std::string_view client,
                 std::span<const Operation> operations);
  /// A page of a scan counts as one read of its shard.
  SampledRequest(TrafficSampler& sampler, const Caller& caller, std::string_view client, ShardId scanned);

  /// Counts the operations, except those that were redirected.
  void finish(const rpc::Reply& reply) const;

 private:
  friend class TrafficSampler;
  struct Item {
    std::string key{};
    std::size_t value_bytes = 0;
    bool writes = false;
    bool is_prefix = false;
    bool is_lease = false;  // its key is internal
  };

  TrafficSampler& sampler_;
  std::string user_;
  std::string client_;
  std::vector<Item> items_;
  ShardId scanned_{};
};

/// Thread-safe.
class TrafficSampler {
 public:
  /// It samples for this long after a report.
  static constexpr Duration kLinger = 10s;
  /// A report covers the current period and the one before it.
  static constexpr Duration kPeriod = 5s;
  /// So many operations of a period are all counted. Of the next as many, it takes one in two, and so on.
  static constexpr std::uint64_t kExactOperations = 4096;
  /// Each multiple of this in an operation's size raises its chance, so that rare large values are seen.
  static constexpr std::uint64_t kBytesPerChance = 1024;
  /// A table that reaches this size drops all but the busiest rows: at most half of it stays.
  static constexpr std::size_t kMaxRows = 2048;
  /// Of each key in a report: by operations, and again by bytes.
  static constexpr std::size_t kReportedSenders = 3;

  TrafficSampler();
  explicit TrafficSampler(std::function<TimePoint()> clock) : clock_(std::move(clock)) {}

  bool is_on() const { return is_on_.load(std::memory_order_relaxed); }
  /// For the shards of keys.
  void learn(TopologyPtr topology);
  /// Starts or prolongs the sampling. The counts are estimates; a key that was dropped from a full table has
  /// lost its earlier ones.
  TopReport report(bool with_keys);

 private:
  friend class SampledRequest;
  struct Period {
    TimePoint start{};
    std::uint64_t seen = 0;
    LoadTable shards{};
    LoadTable clients{};
    LoadTable keys{};
    LoadTable senders{};
  };

  void add(const SampledRequest& request, const rpc::Reply& reply);
  void add_item(const SampledRequest& request, const SampledRequest::Item& item, std::size_t reply_bytes);
  void advance(TimePoint now);

  const std::function<TimePoint()> clock_;
  std::atomic<bool> is_on_ = false;
  std::mutex mutex_;
  TopologyPtr topology_;
  TimePoint stop_at_{};
  Period previous_;
  Period current_;
};

}  // namespace dkv
