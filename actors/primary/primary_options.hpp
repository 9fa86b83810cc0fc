// The limits and safety rules of a primary.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "actors/backup/cut_rules.hpp"
#include "actors/backup/shard_history.hpp"
#include "actors/execution/key_lease_rules.hpp"
#include "actors/execution/outcome_space.hpp"
#include "actors/migration/move_rules.hpp"
#include "actors/primary/commit_round.hpp"
#include "actors/primary/wait_rules.hpp"
#include "actors/quota/quota_options.hpp"
#include "actors/runtime/request_trace.hpp"
#include "actors/runtime/time.hpp"
#include "actors/safety_rule.hpp"
#include "actors/transaction/transaction_rules.hpp"
#include "messages/limits.hpp"

namespace dkv {

struct PrimaryOptions {
  std::size_t max_value_bytes = std::size_t{16} << 20;
  /// Uncommitted events. Beyond this, writes are refused as overloaded.
  std::size_t max_in_flight_bytes = std::size_t{64} << 20;
  /// Unsent replies, including their values. Beyond this, requests are refused as overloaded.
  std::size_t max_owed_bytes = std::size_t{64} << 20;
  /// Recent frames kept in memory for watches. Older ones are read from the log.
  std::size_t max_recent_bytes = std::size_t{8} << 20;
  /// How long retries of an idempotent write are recognized.
  Duration keep_outcomes = 10min;
  OutcomeBudgets outcome_budgets{};
  /// --slow-request; 0: off. It changes no decision.
  Duration slow_request = kSlowRequestTime;
  /// The size of the chunks that a migration's destination requests.
  std::uint64_t slots_chunk_bytes = kSnapshotChunkBytes;
  /// Its member adds to it, also while it is a replica.
  std::shared_ptr<ShardHistory> history = std::make_shared<ShardHistory>();
  /// Shared by the primaries of its thread. Null: it waits neither for them nor for writers.
  std::shared_ptr<CommitRound> round{};

  SafetyRule sync_first{};        // R2: a commit waits for the local disk
  SafetyRule whole_batches{};     // an atomic batch is in one frame
  SafetyRule scans_wait{};        // R1: a page is sent once all earlier events are committed
  SafetyRule committed_only{};    // R17: watches see only committed events
  SafetyRule leased_start{};      // R32: only a primary with a lease says where a watch starts
  SafetyRule outcomes_of_all{};   // R19: a failed idempotent write leaves an outcome too
  SafetyRule ack_of_process{};    // R24: an acknowledgement counts only for the process that sent it
  SafetyRule enough_copies{};     // a write is acknowledged only if min_in_sync copies have it
  SafetyRule connection_order{};  // R26: no request overtakes one of its connection that waits for the disk
  SafetyRule stored_outcomes{};   // R19: after a restart, outcomes are looked up in the store
  SafetyRule sound_source{};      // D4: a damaged copy starts no snapshot
  SafetyRule log_hold{};          // F7: a low disk keeps its log for a dropped replica
  SafetyRule names_epochs{};      // N1: each epoch gets a name, and joins the list in the log
  SafetyRule keep_migrated{};     // N9: a rolled-back replica keeps what a migration has deleted
  MoveRules moves{};
  CutRules cuts{};
  WaitRules waits{};
  TransactionRules transactions{};
  KeyLeaseRules key_leases{};
  QuotaOptions quotas{};
};

}  // namespace dkv
