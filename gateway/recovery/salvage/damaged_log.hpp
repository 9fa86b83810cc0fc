// Reads the events out of a log that may be damaged, and names those that are lost.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/log/epoch_history.hpp"
#include "actors/log/log.hpp"
#include "messages/admin/epoch_comparison.hpp"

namespace dkv {

struct LostEvents {
  Position after;
  std::optional<Position> upto;  // nothing: unknown, because the log was not sealed
};

/// Changes nothing in the folder.
class DamagedLog {
 public:
  /// Frames that follow each other.
  struct Run {
    Position after;
    Position last;
    EpochHistory epochs;

    /// Also true for `after`.
    bool holds(Position at) const {
      return last_common(epochs.ranges(), {{at.epoch, at.seq, at.seq}}).has_value();
    }
  };

  /// Errors: io_error.
  static Result<DamagedLog> read(std::string folder);

  /// The position after which no readable frame is missing.
  Seq unbroken_after() const { return runs_.empty() ? survey_.end.seq : runs_.back().after.seq; }
  /// The position before the first readable frame.
  Position begin() const { return runs_.empty() ? end() : runs_.front().after; }
  /// The furthest that the log is known to have reached.
  Position end() const;
  /// Whether it holds every event since the shard began.
  bool is_complete() const;
  /// Whether end() is known to be its end.
  bool is_sealed() const { return survey_.is_sealed; }
  std::optional<ShardId> shard() const { return survey_.shard; }
  const std::vector<Run>& runs() const { return runs_; }
  /// Calls `take` with the frames of one of runs(), up to a position in it. Errors: io_error.
  Result<void> replay_run(const Run& run, Seq upto, const Log::Take& take) const;

  /// Calls `take` with the frames above the checkpoint, and with those that lead up to it without a gap: they
  /// bring back records that the store has lost. Returns what is missing above it. Errors: io_error.
  Result<std::vector<LostEvents>> replay(const Log::StoreReach& store, const Log::Take& take) const;

 private:
  std::string folder_;
  LogSurvey survey_;
  std::vector<Run> runs_;
};

}  // namespace dkv
