// Answers `distrikv compact` for one copy, whatever its role. It has the memtable checkpointed, so that
// recent deletes count, and then asks the checkpoint actor to compact. Runs that wait together share one
// compaction.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"
#include "actors/store/shard_copy.hpp"

namespace dkv {

class CompactionRequests {
 public:
  explicit CompactionRequests(Address member) : checkpoint_{member.node, Role::checkpoint, member.shard} {}

  /// Returns the encoded compact::Answer. Errors: bad_request, and those of the run's compaction.
  Result<std::string> answer(std::string_view query, ShardCopy& copy, TimePoint now);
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
  std::deque<Run> runs_;        // oldest first
  std::optional<Flush> flush_;  // for the runs that are not asked yet
  bool is_asking_ = false;      // a CompactStore has no answer yet
};

}  // namespace dkv
