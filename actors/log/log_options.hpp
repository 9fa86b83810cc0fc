// The sizes and safety rules of a log.
#pragma once

#include <cstdint>
#include <functional>

#include "actors/safety_rule.hpp"
#include "messages/ids.hpp"

namespace dkv {

struct LogOptions {
  ShardId shard;
  std::uint64_t salt = 0;                                 // any number that clients cannot know
  std::uint64_t segment_bytes = std::uint64_t{64} << 20;  // a new segment begins past this
  std::uint64_t retain_bytes = std::uint64_t{256} << 20;  // trim() leaves this much for followers
  /// A shard that has long been idle retains as much as its store holds, but at least this.
  std::uint64_t least_idle_retain_bytes = UINT64_MAX;
  SafetyRule readable_end{};  // D11
  /// The log actor calls it on its thread after each chunk that it has read for a replay.
  std::function<void(bool has_more)> on_replay{};
};

}  // namespace dkv
