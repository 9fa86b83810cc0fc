// A shard as one replica sees it: the committed records and the newest topology. The replica's components
// share one instance. Only the ReplicaLog applies events.
#pragma once

#include <cstdint>
#include <string>

#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/snapshot/snapshot_destination.hpp"
#include "actors/store/shard_copy.hpp"
#include "actors/verify/open_ranges.hpp"
#include "messages/limits.hpp"
#include "topology/members.hpp"

namespace dkv {

/// What a test may break, to see that it would be noticed. All true in the product.
struct ReplicaRules {
  SafetyRule detect_gaps{};     // a frame is appended only when it follows the last one
  SafetyRule sync_first{};      // R2: what is not on disk is not acknowledged
  SafetyRule align_first{};     // R3: nothing of an epoch is taken before a pull in it
  SafetyRule cut_safe{};        // R5: an answer counts only for the question and the process that it names
  SafetyRule committed_only{};  // R17: readers see only what is committed
  SafetyRule sessions_wait{};   // R20: nothing older than a reader's session has seen
  SafetyRule
      keep_committed{};  // R23: nothing that is known to be committed is given up for a primary that lacks it
  SafetyRule set_aside{};        // R29: writes that the shard may have abandoned are kept in a file
  SafetyRule distrust_raised{};  // R29: also those that a register with raised epochs may know nothing of
  SafetyRule compare_names{};    // N1: two epochs are the same only if their names are
  SafetyRule need_proof{};   // N2: a copy is replaced only on proof that the primary's history contains it
  SafetyRule keep_whole{};   // N9: a diverged copy with other migrations saves more than its tail
  SafetyRule owner_check{};  // M6: it answers for slots that are its shard's, by its topology and its log
};

struct ReplicaOptions {
  std::uint64_t process = 0;  // different in every run: an answer to an earlier run's pull must not count
  ReplicaRules rules;
  std::uint64_t snapshot_chunk_bytes = kSnapshotChunkBytes;
  std::uint64_t incarnation = 0;  // of this member's folder
};

enum class ReplicaPhase : std::uint8_t { waiting, opening, following, resetting, cutting, diverged, failed };

struct ReplicaState {
  Address self;
  ReplicaOptions options;
  ShardCopy copy;
  SnapshotDestination snapshot;
  verify::OpenRanges open_ranges{};
  TopologyPtr topology{};  // null only while waiting
  Address primary{};
  ReplicaPhase phase = ReplicaPhase::waiting;
  std::string problem{};           // why it has diverged or failed
  bool is_foreign = false;         // its history was discarded, and a snapshot will replace it
  bool is_known = false;           // the register has named this folder, or it has caught up once
  std::uint64_t next_request = 1;  // numbers its pulls and log reads

  const ShardInfo& shard() const { return *topology->find_shard(self.shard); }
  bool is_volatile() const { return topology && shard().store == StoreKind::memory; }
  bool is_folder_registered() const { return knows_folder(shard(), self.node, options.incarnation); }
  bool is_in_sync() const { return contains(shard().in_sync, self.node) && is_folder_registered(); }
  bool is_following() const { return phase == ReplicaPhase::following; }
  bool answers_reads() const {
    return is_following() && !snapshot.store_is_partial() && !is_foreign && is_known;
  }

  Address log_address() const { return {self.node, Role::log, self.shard}; }
  /// Logs `text` after the shard's name.
  void log(LogLevel level, const std::string& text, Effects& out) const {
    out.log(level, "replica of shard " + shard().name + ": " + text);
  }
};

}  // namespace dkv
