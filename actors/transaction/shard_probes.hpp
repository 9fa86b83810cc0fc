// Finds out which shards are down, so that attempts hold no locks while they wait for one (T15). A missing
// vote proves nothing, because the shard may be waiting for a lock or its disk. A probe is a Confirm of no
// attempt, which every primary with a lease refuses at once. A wrong verdict only delays a transaction.
#pragma once

#include <map>

#include "actors/transaction/transaction_context.hpp"

namespace dkv {

class ShardProbes {
 public:
  /// How long a shard may owe a step before it is probed, and the interval between probes.
  static constexpr Duration kInterval = 50ms;

  explicit ShardProbes(TransactionContext& context) : context_(context) {}

  /// Sends a probe, unless one has just been sent.
  void probe(ShardId shard, TimePoint now, Effects& out);
  /// Call for every Vote and Confirmed.
  void on_reply(ShardId shard) { unanswered_.erase(shard); }
  /// Whether it has left probes unanswered for too long. That stays so until it replies.
  bool is_silent(ShardId shard, TimePoint now) const;

 private:
  struct Probes {
    TimePoint first_at;
    TimePoint repeat_at;
  };

  TransactionContext& context_;
  std::map<ShardId, Probes> unanswered_;
};

}  // namespace dkv
