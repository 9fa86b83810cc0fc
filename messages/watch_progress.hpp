// The heartbeat of a watch: WatchNews of the kind `progress`.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

namespace dkv {

/// Client libraries leave a node after three intervals of silence.
inline constexpr std::chrono::milliseconds kWatchProgressInterval{1'000};

/// Its `shard_name` lists what the node cannot reach, separated by spaces: first this if it is isolated, and
/// then those of the watch's shards that do not answer. No shard can have this name.
inline constexpr std::string_view kUnreachableKeepers = "(keepers)";

/// The number of the `watch` port among the watches. Its only WatchNews is progress.
inline constexpr std::uint64_t kPortWatch = 0;
/// That port's heartbeat has this topic, followed by the list above.
inline constexpr std::string_view kWatchHeartbeatTopic = "h";

}  // namespace dkv
