// A node's log of slow and large requests. The ports test each reply with is_slow() and is_large(), and do
// more only if one holds. Each kind has its own rate limit and ring, so that a flood of one does not hide the
// other. Thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <string>

#include "actors/runtime/measures.hpp"
#include "actors/runtime/request_trace.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct SlowLimits {
  Duration slow = kSlowRequestTime;                // 0: off
  std::size_t large_bytes = std::size_t{1} << 20;  // of a request or its reply; 0: off
};

class SlowLog {
 public:
  /// Of each kind.
  static constexpr std::size_t kKept = 64;
  static constexpr int kBurst = 20;
  static constexpr Duration kInterval = 1s;

  /// `log` takes one line for each recorded request. The line has no key.
  explicit SlowLog(SlowLimits limits = {}, std::function<void(const std::string&)> log = {});

  bool is_slow(Duration took) const { return took >= slow_; }
  bool is_large(std::size_t bytes) const { return bytes >= large_bytes_; }

  /// For the names of shards and replicas.
  void learn(TopologyPtr topology);

  /// Counts the request if it is slow or large, and records it if the rate limit allows. `trace` is a result
  /// of attribute(). `describe` is called only then, and fills in what the port knows of the request and its
  /// client. It returns the shard, or zero for the shard of a request's only key. `is_part`: it belongs to an
  /// HTTP request of this node, which is counted instead.
  void add(const RequestTrace& trace, std::size_t request_bytes, std::size_t reply_bytes, TimePoint now,
           const std::function<ShardId(SlowRequest&)>& describe, bool is_part = false);

  SlowReport report(const Measures& measures, rpc::SlowDetail detail, TimePoint now) const;
  std::uint64_t slow_count() const { return slow_requests_.count.value(); }
  std::uint64_t large_count() const { return large_requests_.count.value(); }

 private:
  struct Kind {
    Tally count;
    TimePoint paid_until{};  // each entry costs kInterval
    std::deque<SlowRequest> ring;

    bool admit(TimePoint now);
  };

  void add_names(SlowRequest& request, ShardId shard, NodeId replica) const;

  const SlowLimits limits_;
  const Duration slow_;
  const std::size_t large_bytes_;
  const std::function<void(const std::string&)> log_;

  mutable std::mutex mutex_;
  TopologyPtr topology_;
  Kind slow_requests_;
  Kind large_requests_;
  std::uint64_t omitted_ = 0;
};

/// The size of the values in a reply to operations.
std::size_t value_bytes_of(const rpc::Reply& reply);
/// The name of the reply's error, or of its first failed operation's; otherwise "ok".
std::string_view outcome_of(const rpc::Reply& reply);

}  // namespace dkv
