// Answers `distrikv compact` for one copy, whatever its role. It has the memtable checkpointed, so that
// recent deletes count, and then asks the checkpoint actor to compact. Runs that wait together share one
// compaction. A second instance answers `distrikv compression`, with estimates.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "actors/runtime/actor.hpp"
#include "actors/store/shard_copy.hpp"
#include "messages/admin/compact.hpp"

namespace dkv {

class CompactionRequests {
 public:
  CompactionRequests(Address member, bool only_estimates)
      : checkpoint_{member.node, Role::checkpoint, member.shard}, only_estimates_(only_estimates) {}

  /// Returns the encoded compact::Answer. `compresses` is the setting that the copy knows. Errors:
  /// bad_request, unavailable, and those of the run's compaction.
  Result<std::string> answer(const compact::Query& query, bool compresses, ShardCopy& copy, TimePoint now);
  /// Call it before the copy's own end_turn().
  void tick(ShardCopy& copy, TimePoint now, Effects& out);
  void on_ended(const CompactionEnded& ended);

 private:
  struct Run {
    std::uint64_t id = 0;
    bool is_asked = false;  // a CompactStore covers it
    std::optional<CompactionEnded> ended{};
  };
  struct Flush {
    Seq upto;
    TimePoint deadline;
  };

  Address checkpoint_;
  bool only_estimates_;
  std::deque<Run> runs_;        // oldest first
  std::optional<Flush> flush_;  // for the runs that are not asked yet
  bool is_asking_ = false;      // a CompactStore has no answer yet
};

}  // namespace dkv
