// Finds positions in a replayed log, and reads the frames that follow them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/log/log_damage.hpp"
#include "messages/frame.hpp"

namespace dkv {

class LogLookup {
 public:
  struct ReadResult {
    LogReach reach = LogReach::unknown;
    std::string frames;
  };
  /// Whether a read must start at the end of a frame. If it starts within one, it gets that whole frame.
  enum class From : std::uint8_t { frame_end, event };

  /// Both must outlive it. Damage in the events up to `checkpoint` is harmless.
  LogLookup(SegmentChain& chain, LogDamage& damage, Seq checkpoint)
      : chain_(chain), damage_(damage), checkpoint_(checkpoint) {}

  /// See Log::read_after().
  Result<ReadResult> read_after(Position from, std::uint64_t max_bytes, From kind);

 private:
  /// The offset of the damage that a read has met, if any.
  using DamagedAt = std::optional<std::uint64_t>;

  Result<std::optional<ReadResult>> try_read(Position from, std::uint64_t max_bytes, From kind);
  static Result<DamagedAt> read_segment(OpenSegment& segment, Seq last, Position& from,
                                        std::uint64_t max_bytes, From kind, ReadResult& result);

  SegmentChain& chain_;
  LogDamage& damage_;
  Seq checkpoint_;
};

}  // namespace dkv
