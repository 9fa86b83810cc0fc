// Checks a whole log offline. Unlike a replay, it continues after the first problem. It changes no file.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "actors/log/log_damage.hpp"
#include "actors/runtime/survey.hpp"

namespace dkv {

/// What verify() found.
struct LogSurvey {
  std::optional<ShardId> shard;  // nothing: no segment is readable
  Position begin;                // the event before its first
  Position end;                  // its last event
  std::uint64_t segments = 0;
  std::uint64_t frames = 0;
  std::uint64_t events = 0;
  std::uint64_t bytes = 0;  // of the segments' headers and turns
  std::uint64_t unfinished_bytes =
      0;                        // of a last turn that was not written to its end: nobody was told of it
  std::uint64_t left_over = 0;  // files that a reset or a cut forgot: the next start removes them
  std::uint64_t spares = 0;     // files to be written over
  Position sealed_end;          // the log reached this far at its last clean stop, if that is known
  bool is_sealed = false;       // and nothing was appended since
  Problems problems;
  Problems harmless;  // damage that loses no event which the store lacks, and stops no start
};

class LogVerifier {
 public:
  /// `files` must outlive it.
  explicit LogVerifier(LogFiles& files) : files_(files) {}

  /// See Log::verify(). Call it once.
  Result<LogSurvey> verify(const std::optional<StoreReach>& store, const CheckProgress& progress,
                           const TakeFrame& take);

 private:
  std::size_t open_readable(std::vector<std::uint64_t> numbers, LogSurvey& survey);
  const OpenSegment* next_of(std::size_t at) const;
  void verify_segment(std::size_t at, const TakeFrame& take, const CheckProgress& progress,
                      LogSurvey& survey);
  void check_fit(const StoreReach& store, bool same_history, LogSurvey& survey) const;
  Result<void> verify_ends(const std::optional<StoreReach>& store, bool same_history,
                           LogSurvey& survey) const;
  bool would_open(const StoreReach& store, ShardId shard);

  LogFiles& files_;
  SegmentChain chain_;
  LogDamage damage_{files_, chain_};
};

}  // namespace dkv
