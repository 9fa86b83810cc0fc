// A client that writes new keys to each shard in turn, and measures its progress.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class SteadyWriter {
 public:
  struct Progress {
    std::uint64_t writes = 0;
    Duration longest_stall{};  // of one round over all shards
    Duration stalled{};        // in rounds that took long
  };

  explicit SteadyWriter(FailoverCluster& cluster) : cluster_(cluster) {}

  /// Of each attempt.
  void set_timeout(Duration timeout) { timeout_ = timeout; }
  void set_value_bytes(std::size_t bytes) { value_bytes_ = bytes; }
  /// Runs the world meanwhile. It retries a write until it is acknowledged.
  Progress write_for(Duration time);
  /// One attempt, at the registered primary.
  Errc write(ShardId shard, AckMode ack = AckMode::committed);
  /// One attempt to delete an acknowledged key of the shard.
  Errc remove_one(ShardId shard);
  /// Reports a violation unless every acknowledged key can be read.
  void expect_no_loss();

 private:
  Errc ask(OpCode code, const std::string& key, AckMode ack);

  FailoverCluster& cluster_;
  Duration timeout_ = 3s;
  std::size_t value_bytes_ = 2'000;  // its frames do not fit one packet
  std::vector<std::string> acknowledged_;
  std::uint64_t keys_ = 0;
};

}  // namespace dkv::sim
