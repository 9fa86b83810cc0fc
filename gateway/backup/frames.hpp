// Walks over frames that lie one after another.
#pragma once

#include <string_view>

#include "messages/frame.hpp"

namespace dkv::backup {

/// Calls `visit`, which returns a Result<void>, with what `decode` makes of each frame, until either fails.
template <class Decode, class Visit>
Result<void> for_each_frame(std::string_view frames, ShardId shard, const Decode& decode,
                            const Visit& visit) {
  while (!frames.empty()) {
    const std::size_t size = peek_frame_size(frames, shard);
    if (size == 0 || size > frames.size()) return Error{Errc::corrupt, "a frame of the log is truncated"};
    const auto frame = decode(frames.substr(0, size));
    if (!frame) return frame.error();
    if (auto visited = visit(*frame); !visited) return visited;
    frames.remove_prefix(size);
  }
  return {};
}

}  // namespace dkv::backup
