// The components that RequestRunner, BackgroundWriters and LogReaders share: the path of an event from its
// execution to its commit, and what restricts that path.
#pragma once

#include <algorithm>
#include <vector>

#include "actors/execution/executor.hpp"
#include "actors/migration/migration_source.hpp"
#include "actors/primary/authority.hpp"
#include "actors/primary/change_feed.hpp"
#include "actors/primary/commit_queue.hpp"
#include "actors/primary/primary_options.hpp"
#include "actors/primary/replica_tracker.hpp"
#include "actors/primary/reply_queue.hpp"
#include "actors/quota/shard_quotas.hpp"
#include "actors/store/inheritance.hpp"

namespace dkv {

struct PrimaryCore {
  /// Takes the copy out of `from`, and applies the rest of its log.
  PrimaryCore(Address self, Inheritance& from, PrimaryOptions given, std::vector<NodeId> counted);
  PrimaryCore(const PrimaryCore&) = delete;
  PrimaryCore& operator=(const PrimaryCore&) = delete;

  /// The last event that the local log and every counted replica have synced.
  Seq synced_everywhere() const { return std::min(commits.durable().seq, replicas.replicated()); }

  const PrimaryOptions options;
  PrimaryState state;
  ReplyQueue replies;
  ChangeFeed changes;
  CommitQueue commits;
  ReplicaTracker replicas;
  Executor executor;
  ShardQuotas quotas{state, executor, commits, options.quotas};
  MigrationSource migration{state, commits, commits, options.moves};
  Authority authority{state, migration};
};

}  // namespace dkv
