// C1: a copy is removed only after the shard's primary and its remaining in-sync replicas have confirmed
// theirs. The topology is no evidence: it names a dead primary until a replica has taken over.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/keeper/answer_times.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

/// The edit of `change` that removes a copy, or nullptr. A command's change has one at most.
const ShardEdit* copy_removal(const Topology& topology, const TopologyChange& change);

/// The `request` of the check with this number. It asks for a scrub if only the primary remains (C4).
std::uint64_t copy_check_request(const ShardInfo& remaining, std::uint64_t number, SafetyRule scrub_last);

/// G6: the extra time for a check, because a replica answers only between two syncs.
Duration patience_for_copies(const AnswerTimes& times, const ShardInfo& remaining);

class CopyCheck {
 public:
  /// `remaining`: the shard without the copy. `request`: unique in this process, from peer::kStewardRequests
  /// on. It may have the flag kAsksForScrub.
  CopyCheck(ShardInfo remaining, std::uint64_t process, std::uint64_t request, TimePoint now);

  /// False once the shard has changed or the answers may be too old: start another check.
  bool is_valid_for(const ShardInfo& remaining, TimePoint now) const;
  void ask(Effects& out) const;
  /// True if the answer says that the primary is still scrubbing (C4).
  bool take(NodeId node, const peer::CopyState& state);
  const std::vector<NodeId>& unconfirmed() const { return unconfirmed_; }

 private:
  ShardInfo shard_;
  peer::CopyQuery query_;
  TimePoint began_;
  std::vector<NodeId> unconfirmed_;
};

}  // namespace dkv
