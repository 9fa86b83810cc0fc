// Decides what happens to a replica whose log the primary does not continue: it truncates, takes a snapshot,
// or reports that it has diverged. Writes that may have been acknowledged are set aside first. See
// "Divergence" and "Abandoned writes" in README.md.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actors/replica/abandoned_writes.hpp"
#include "actors/replica/replica_core.hpp"
#include "actors/replica/snapshot_fetcher.hpp"

namespace dkv {

class Aligner {
 public:
  Aligner(ReplicaCore& core, SnapshotFetcher& snapshots, std::shared_ptr<Store> store)
      : core_(core), snapshots_(snapshots), abandoned_(core.state, std::move(store)) {}

  /// Takes the reply to a pull whose position the primary has not found in its log.
  void on_mismatch(peer::PullReply message, TimePoint now, Effects& out);
  void on_local_epochs(const LogEpochs& message, TimePoint now, Effects& out);
  void on_read_failed();
  void on_set_aside(const WritesSetAside& message, TimePoint now);
  void end_turn(TimePoint now, Effects& out);
  TimePoint wake_at() const { return awaits_set_aside_ ? abandoned_.retry_at() : kNever; }

  /// ReplicaActor describes these three.
  std::vector<EpochRange> history(std::vector<EpochRange> log) const;
  bool has_registered_moves() const;
  bool prepare_to_lead(TimePoint now);

  /// prepare_to_lead() has failed, and may be repeated at wake_at().
  bool awaits_set_aside() const { return awaits_set_aside_; }
  /// Empty, or why writes could not be set aside.
  const Explanation& problem() const { return abandoned_.problem(); }

 private:
  void find_common(std::vector<EpochRange> theirs, Effects& out);
  void replace_copy(Proof proof, TimePoint now, Effects& out);
  bool may_discard(const AbandonedWrites::Range& range, Proof proof, TimePoint now);
  void resume_after_set_aside(TimePoint now);
  void diverge(TimePoint now, Effects& out);
  void ask_again_later(TimePoint now);

  ReplicaCore& core_;
  SnapshotFetcher& snapshots_;
  AbandonedWrites abandoned_;
  std::vector<EpochRange> primary_epochs_;  // while cutting: to find where the histories part
  bool is_too_old_ = false;                 // while cutting: the primary's log starts after this one's end
  bool awaits_set_aside_ = false;
};

}  // namespace dkv
