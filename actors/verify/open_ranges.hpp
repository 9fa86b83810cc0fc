// The ranges that a replica is asked to compare. It hashes a range when it is opened, and records the later
// changes to it. So it can report the range as of any later log position, which the primary chooses.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/store/shard_copy.hpp"
#include "messages/admin/verify.hpp"
#include "messages/frame.hpp"

namespace dkv::verify {

class OpenRanges {
 public:
  /// Replaces the run's earlier range. Errors: those of hash_range(); overloaded if too many runs are active,
  /// or MemoryShare::replica_work is used up.
  Result<Answer> open(ShardCopy& copy, Query query, TimePoint now, DiskWait* wait = nullptr);
  /// Closes the range, unless the copy has not reached query.at yet. Errors: unavailable if the range must be
  /// opened again.
  Result<Answer> finish(const Query& query, TimePoint now);

  /// Call it with every frame that is applied to the copy. A range that outgrows its limits is closed.
  void observe(const FrameView& frame);
  /// Closes the ranges of runs that have stopped asking.
  void expire(TimePoint now);
  /// The copy's data is being replaced.
  void clear() { ranges_.clear(); }

 private:
  using Hash = std::optional<std::uint64_t>;  // of a record; nothing: the key has none
  struct Change {
    Seq seq;
    Hash* target;  // in Range::hashes
    Hash hash;
  };
  struct Range {
    std::string from;
    std::string to;
    std::map<std::string, Hash, std::less<>> hashes;  // without `changes`
    std::vector<Change> changes;                      // in log order
    std::vector<std::string> damaged;
    Seq base;                          // when it was opened
    std::vector<Position> epoch_ends;  // the last applied event of each epoch since it was opened
    std::optional<Seq> wanted;         // known after the first call of finish()
    TimePoint asked_at;
    std::size_t key_bytes = 0;  // the memory of `hashes`
    Reservation memory;

    bool track(const FrameView& frame);
    bool charge();
    void advance();
    bool has_applied(Position position) const;
  };

  std::map<std::uint64_t, Range> ranges_;  // by run
};

}  // namespace dkv::verify
