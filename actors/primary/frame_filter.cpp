#include "actors/primary/frame_filter.hpp"

#include <algorithm>

#include "actors/watch/prefix_filter.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

void append_wanted_events(const FrameView& frame, const std::vector<std::string>& prefixes,
                          std::string& frames) {
  FramePacker packer;
  std::size_t end = 0;  // of the events in `packer`
  const auto finish = [&] {
    if (packer.count() == 0) return;
    const Position prev = frame.after(end - packer.count());
    frames += *packer.finish(frame.shard, frame.epoch, prev, frame.commit);
  };
  const auto keep = [&](std::size_t first, std::size_t last) {
    if (first > end) finish();
    for (end = std::max(end, first); end <= last; ++end) packer.add(frame.events[end]);
  };
  for (std::size_t index = 0; index < frame.events.size(); ++index) {
    const Event& event = frame.events[index];
    if (event.type == EventType::epoch_start) keep(index, index);
    if (!has_any_prefix(event.key, prefixes)) continue;
    if (const auto write = user_write(frame, index))
      keep(write->content_type.empty() ? index : index - 1, write->lease_ttl_ms == 0 ? index : index + 1);
  }
  finish();
}

}  // namespace dkv
