// A shard's write-ahead log: segments of frames in a folder. The truth about what this copy holds.
//
// At open a torn turn is left out, to be written over, and a bad spot with synced bytes behind it is reported
// as corruption. A damaged last turn is told from a torn one only after seal(). Damage in events that the
// store has already is no error: the log then begins after it. reset() forgets it all in one step: a segment
// that says that the log begins anew with it. cut() forgets its end likewise: a segment that says where what
// is before it ends. Segments that trim() frees are written over again, which costs a third less than a file
// that grows. Blocking; used by the log actor alone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/log/log_lookup.hpp"
#include "actors/log/log_replay.hpp"
#include "actors/log/log_verify.hpp"

namespace dkv {

class Log {
 public:
  using StoreReach = dkv::StoreReach;
  using Take = TakeFrame;
  using ReadResult = LogLookup::ReadResult;
  using From = LogLookup::From;

  Log(std::unique_ptr<Disk> disk, LogOptions options)
      : options_(options),
        files_(std::move(disk), options_),
        zeros_(static_cast<std::size_t>(options.segment_bytes / kGrowthsOfASegment), '\0') {}
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  /// Opens the log; replay() must follow. Call this first. It may be called again. Neither changes a
  /// file of a log that turns out to be corrupt. Errors: corrupt (with file and offset), io_error.
  Result<void> open(const StoreReach& store);
  Result<void> open(Position applied) { return open(StoreReach{applied, applied}); }
  /// Calls `take` with each frame that has events above `applied`, in order: with about `max_bytes` of them
  /// at each call. False when those were the last; then all of them are durable. Errors: as open(), and
  /// disk_full.
  Result<bool> replay(std::uint64_t max_bytes, const Take& take);
  /// Both in one.
  Result<void> open(Position applied, const Take& take);
  /// Of replay().
  LogReplay::Progress progress() const { return replay_ ? replay_->progress() : LogReplay::Progress{}; }

  /// Reads the whole log, wherever it begins, and changes nothing. Instead of open(), and for that only: it
  /// is not open then. A log of whichever shard its newest segment is of, whatever the options say. Without
  /// `store` it is not looked at whether they fit. `take`, if given, gets every readable frame, also after
  /// damage. Errors: io_error, the folder cannot be listed.
  Result<LogSurvey> verify(const std::optional<StoreReach>& store, const CheckProgress& progress,
                           const Take& take = {}) {
    return LogVerifier(files_).verify(store, progress, take);
  }

  /// At a clean stop: records that the log ends at head(). After replay() or reset(), and not after an
  /// io_error. Appending is still allowed. Errors: disk_full, io_error; the log is then as after a crash.
  Result<void> seal();
  /// The store has the events up to `seq`, so damage in them is harmless.
  void note_checkpoint(Seq seq) { checkpoint_ = std::max(checkpoint_, seq); }
  /// For the operator: the harmless damage that was found since the last call.
  std::vector<std::string> take_warnings() { return damage_.take_warnings(); }

  /// Durably forgets everything; the next append follows `at`. Instead of open() or any time later; needs
  /// nothing of the old log to be readable. A crash leaves the old log or the new one. Errors: as append();
  /// after disk_full it is still the old log.
  Result<void> reset(Position at);

  /// Durably forgets every event above `at`; the next append follows it. After replay(). A crash leaves the
  /// log as it was or ending at `at`. Errors: bad_request, no frame of this log ends at `at`, nor does it
  /// begin there: nothing was changed; corrupt, what is there does not read back; else as append(): after
  /// disk_full nothing was changed.
  Result<void> cut(Position at);

  /// Writes frames, the first of which follows head(), and syncs once. Errors: disk_full, nothing was
  /// appended, and one may try again; io_error, the log must not be written again: what is on disk is not
  /// known.
  Result<void> append(const std::vector<FrameBytes>& frames, Position last);

  /// Removes segments, oldest first, all of whose events are at or below `upto`: as many as leave
  /// retain_bytes of such segments, and never the last segment. To `make_room` nothing is left for followers
  /// nor to be written over, and a last segment that nobody needs is replaced by an empty one. Errors:
  /// io_error; the log goes on.
  /// With `tail_bytes`, making room keeps the newest segments that fit into that size, and keeps them small.
  /// The log then also holds room for further turns, which no other program can take.
  Result<void> trim(Seq upto, bool make_room = false, std::uint64_t tail_bytes = 0);
  /// The same for a log without writes: it retains at most `retained` bytes, and keeps no spare files.
  Result<void> trim_idle(Seq upto, std::uint64_t retained);
  /// The size of its files. Spare files count as full segments.
  std::uint64_t file_bytes() const;
  const LogOptions& options() const { return options_; }
  /// The folder. The log ignores files that are not its own.
  Disk& disk() { return files_.disk(); }

  /// Frames after `from`, of about `max_bytes` and at least one when there is one. A `from` that this log
  /// does not reach is an answer, not an error. Errors: corrupt (only above the checkpoint), io_error.
  Result<ReadResult> read_after(Position from, std::uint64_t max_bytes, From kind = From::frame_end) {
    return LogLookup(chain_, damage_, checkpoint_).read_after(from, max_bytes, kind);
  }

  /// The last durable event.
  Position head() const { return chain_.head; }

  /// The epochs of what the log holds, from where it begins to head(), see EpochHistory; after replay(). The
  /// oldest are not known when what they are in is damaged.
  std::vector<EpochRange> epochs() const { return chain_.epochs.ranges(); }

 private:
  Result<void> prepare_to_append();
  void extend_epochs(const std::vector<FrameBytes>& frames, Position last);
  Result<void> leave_last_segment(std::size_t room = 0);
  std::uint64_t whole_segment_bytes(Seq upto, std::uint64_t most) const;
  Result<void> free_segments(Seq upto, std::uint64_t retained, bool keeps_spares);

  // A file grows in advance, in steps of this part of a segment: most syncs then need not write its new
  // length too, which is what makes them slow.
  static constexpr std::uint64_t kGrowthsOfASegment = 64;

  LogOptions options_;
  LogFiles files_;
  SegmentChain chain_;
  LogDamage damage_{files_, chain_};
  std::optional<LogReplay> replay_;         // between open() and the end of replay()
  std::string zeros_;                       // one step of growth
  std::size_t step_bytes_ = zeros_.size();  // less while the disk is low
  Seq checkpoint_;
};

}  // namespace dkv
