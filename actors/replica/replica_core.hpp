// The components that LogFollower, Aligner and SnapshotFetcher share, and what they know about the primary.
#pragma once

#include <optional>

#include "actors/replica/acknowledger.hpp"
#include "actors/replica/frame_stash.hpp"
#include "actors/replica/puller.hpp"
#include "actors/replica/replica_log.hpp"
#include "actors/replica/replica_state.hpp"
#include "actors/replica/space_guard.hpp"

namespace dkv {

/// What a replica has heard from its primaries.
struct Upstream {
  bool is_aligned() const { return aligned_epoch == highest_epoch; }

  Epoch highest_epoch;  // in any topology, frame or reply, or in the local log
  Epoch aligned_epoch;  // R3: its primary's log has this replica's head. 0 if there is none
  Seq head;
  std::optional<TimePoint> heard_at;
  bool was_reached = false;  // the replica has been level with the primary of highest_epoch
};

struct ReplicaCore {
  ReplicaCore(Address self, const std::shared_ptr<Store>& store, CopyOptions copy_options,
              ReplicaOptions options);
  ReplicaCore(const ReplicaCore&) = delete;
  ReplicaCore& operator=(const ReplicaCore&) = delete;

  /// A later epoch has begun. Drops the stashed frames, and allows a pull at once.
  void raise_epoch(Epoch epoch, TimePoint now);

  bool may_ask_primary() const { return state.is_following() || state.phase == ReplicaPhase::diverged; }
  /// The replica has a complete copy on disk, which may be out of date.
  bool holds_data() const {
    return !state.is_volatile() && !state.snapshot.store_is_partial() && log.head() != Position{};
  }
  EpochList named_epochs() const { return state.options.rules.compare_names ? log.epochs() : EpochList{}; }
  /// Whether the primary must have all that this replica knows to be committed. It need not if its epoch
  /// began without this folder, by a forced promotion or a volatile shard's restart.
  bool is_commit_binding() const;

  ReplicaState state;
  Upstream upstream;
  ReplicaLog log{state};
  FrameStash stash;
  Puller puller{state};
  FillPacer pacer;
  Acknowledger acknowledger{state, log};
  SpaceGuard space{state, log};
};

}  // namespace dkv
