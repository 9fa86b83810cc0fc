#include "messages/reserved/values.hpp"

#include <algorithm>
#include <charconv>

#include "messages/reserved/leases.hpp"
#include "messages/session.hpp"

namespace dkv {

std::optional<UserWrite> user_write(const FrameView& frame, std::size_t index) {
  const Event& event = frame.events[index];
  if (event.key.empty() || is_reserved(event.key) || event.is_of_move()) return std::nullopt;
  UserWrite write{event.type, event.key, event.value, {}};
  if (event.type != EventType::put) return write;
  if (index + 1 < frame.events.size() && !frame.events[index + 1].is_of_move()) {
    if (const auto marker = marker_in(frame.events[index + 1])) write.lease_ttl_ms = marker->lease.ttl_ms;
  }
  if (index == 0) return write;
  const Event& before = frame.events[index - 1];
  if (before.type == EventType::put && !before.is_of_move() && is_type_key(before.key))
    write.content_type = before.value;
  return write;
}

std::string SlotsNote::text() const {
  if (last_move != Epoch{})
    return only + ' ' + std::to_string(moved_by) + ' ' + std::to_string(last_move.value);
  return moved_by == 0 ? only : only + ' ' + std::to_string(moved_by);
}

SlotsNote SlotsNote::of(std::string_view text) {
  const std::size_t end = std::min(text.find(' '), text.size());
  SlotsNote note{std::string(text.substr(0, end)), 0};
  text.remove_prefix(std::min(end + 1, text.size()));
  std::from_chars(text.data(), text.data() + text.size(), note.moved_by);
  if (const std::size_t space = text.find(' '); space != text.npos)
    std::from_chars(text.data() + space + 1, text.data() + text.size(), note.last_move.value);
  return note;
}

std::string to_string(const SlotsCame& came) {
  return to_string(Session{came.epoch.value, {{came.from, came.last}}});
}

std::optional<SlotsCame> parse_slots_came(std::string_view text) {
  const auto read = parse_session(text);
  if (!read || read->seen.size() != 1) return std::nullopt;
  return SlotsCame{Epoch{read->topology_version}, read->seen[0].first, read->seen[0].second};
}

std::optional<SlotsCame> slots_came_in(const FrameView& frame) {
  if (frame.events.empty() || frame.events[0].type != EventType::epoch_start) return std::nullopt;
  return parse_slots_came(frame.events[0].value);
}

}  // namespace dkv
