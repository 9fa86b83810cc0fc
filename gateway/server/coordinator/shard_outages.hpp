// The shards that have kept a scan or a range delete waiting, and have not answered since.
//
// Those requests hold a permit, a thread and a client while they wait, so a few of them for one bad shard
// would delay all others. Instead they fail at once with Errc::repeat, and the HTTP server repeats them. A
// range delete first deletes the keys of other shards. A probe, which holds none of these, waits for the
// shard. An outage ends when the probe is answered, or when the shard begins a new epoch.
//
// Thread-safe. Limits: one probe at a time for each shard and use, and only while requests ask for it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "gateway/server/coordinator/backend.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Must be owned by a shared_ptr, because a probe may be answered late.
class ShardOutages : public std::enable_shared_from_this<ShardOutages> {
 public:
  /// A shard may serve one and not another.
  enum class Use : std::uint8_t { read, replica_read, write, local_write };

  static Use use_of(ReadMode read) { return read == ReadMode::replica ? Use::replica_read : Use::read; }
  static Use use_of(AckMode ack) { return ack == AckMode::local ? Use::local_write : Use::write; }

  /// `backend` sends the probes. It must exist whenever a function is called.
  explicit ShardOutages(Backend& backend) : backend_(backend) {}

  void learn(const Topology& topology);
  /// Of the latest topology. 0 before the first.
  std::uint64_t topology_version() const;

  /// Begins an outage. `problem` is the message for the requests that it refuses.
  void note(ShardId shard, Use use, const std::string& problem);
  /// Begins one for the shard of each write that has timed out. There is one result for each.
  void note_writes(std::span<const Operation> writes, std::span<const OperationResult> results, AckMode ack);

  /// Errors: repeat during an outage. Waits briefly for a probe that has only just begun.
  Result<void> check(ShardId shard, Use use);
  /// Erases the writes whose shards fail that check. Errors: repeat if there were any.
  Result<void> erase_unwritable(std::vector<Operation>& writes, AckMode ack);

 private:
  using Clock = std::chrono::steady_clock;
  using Subject = std::pair<ShardId, Use>;
  struct Outage {
    std::string problem;
    Clock::time_point probed_until{};
  };

  TopologyPtr topology() const;
  void probe_if_due(const Subject& subject);
  void take_probe_result(const Subject& subject, Errc code);

  Backend& backend_;
  std::condition_variable has_ended_;
  mutable std::mutex mutex_;  // guards the rest
  TopologyPtr topology_;
  std::map<Subject, Outage> outages_;  // only of shards in topology_
};

}  // namespace dkv
