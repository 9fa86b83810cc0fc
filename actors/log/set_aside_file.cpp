#include "actors/log/set_aside_file.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {

constexpr const char* kUnfinishedSetAside = "setting-aside";
constexpr std::uint64_t kSetAsideReadBytes = std::uint64_t{1} << 20;

/// The frame's bytes, unchecked. Empty if none starts there.
Result<std::string> frame_bytes_at(const File& file, std::uint64_t offset) {
  const auto header = file.read(offset, kFrameHeaderBytes);
  if (!header) return header.error();
  if (header->size() < kFrameHeaderBytes) return std::string();
  const std::string id = header->substr(kTopicBytes - sizeof(ShardId), sizeof(ShardId));
  return file.read(offset,
                   peek_frame_size(*header, ShardId{static_cast<std::uint32_t>(read_big_endian(id))}));
}

}  // namespace

bool is_client_write(const Event& event) {
  if (is_reserved(event.key)) return false;
  return event.type == EventType::put ||
         (event.type == EventType::remove && !event.is_of_move() && event.expires_ms != kExpired);
}

Result<void> SetAsideWriter::add(std::string_view frames) {
  if (!file_) {
    if (auto removed = log_.disk().remove(kUnfinishedSetAside); !removed) return removed;
    auto created = log_.disk().open(kUnfinishedSetAside, true);
    if (!created) return created.error();
    file_ = std::move(*created);
  }
  auto checked = for_each_frame(frames, log_.options().shard, decode_frame, [&](const FrameView& frame) {
    has_user_writes_ = has_user_writes_ || std::ranges::any_of(frame.events, is_client_write);
    last_ = frame.last();
    return true;
  });
  if (!checked) return checked;
  return file_->write(file_->size(), {frames});
}

Result<void> SetAsideWriter::add_log(Position after) {
  for (; after != log_.head(); after = last_) {
    const auto read = log_.read_after(after, kSetAsideReadBytes);
    if (!read) return read.error();
    if (read->frames.empty()) return Error{Errc::unavailable, "the log does not reach " + to_string(after)};
    if (auto added = add(read->frames); !added) return added;
  }
  return {};
}

Result<void> SetAsideWriter::finish(Position after, bool is_precaution) {
  const Position head = log_.head();
  const std::string name = (file_ ? "copy-" : "tail-" + to_string(after) + "-to-") + to_string(head) +
                           std::string(is_precaution ? kPrecautionSuffix : kSetAsideSuffix);
  if (auto added = add_log(after); !added) return added;
  const auto names = log_.disk().list();
  if (!names) return names.error();
  // An earlier process may have completed the same file, and crashed before the cut.
  if (has_user_writes_ && std::ranges::find(*names, name) == names->end()) {
    if (auto ended = add(*FramePacker().finish(log_.options().shard, head.epoch, head, {})); !ended)
      return ended;
    if (auto synced = file_->sync(); !synced) return synced;
    if (auto renamed = log_.disk().rename(kUnfinishedSetAside, name); !renamed) return renamed;
  }
  discard();
  return {};
}

void SetAsideWriter::discard() {
  file_.reset();
  has_user_writes_ = false;
  (void)log_.disk().remove(kUnfinishedSetAside);  // add() tries again
}

Result<void> read_set_aside(const File& file, const std::function<void(const Event&, Position)>& visit) {
  for (std::uint64_t offset = 0;;) {
    const auto bytes = frame_bytes_at(file, offset);
    if (!bytes) return bytes.error();
    const auto frame = decode_frame(*bytes);
    if (!frame) {
      return Error{Errc::corrupt, "the file is damaged or truncated at offset " + std::to_string(offset) +
                                      ", or does not hold writes that were set aside"};
    }
    offset += bytes->size();
    if (frame->events.empty() && offset == file.size()) return {};
    for (std::size_t i = 0; i < frame->events.size(); ++i) {
      const Event& event = frame->events[i];
      visit(event, event.is_of_move() ? event.version : frame->after(i + 1));
    }
  }
}

}  // namespace dkv
