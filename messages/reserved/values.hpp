// What reserved records and events hold, and how a content type is tied to its user record. The keys are in
// keys.hpp. An outcome's value is part of the installed API, in messages/once.hpp.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/frame.hpp"
#include "messages/ids.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

/// Whether the content type record of version `type` belongs to the user record of version `value`. A type is
/// logged directly before its value, in the same frame. So any later write of the value voids it, even one by
/// a release that knows no types.
inline bool is_type_of(Position type, Position value) {
  return type.epoch == value.epoch && type.seq.value + 1 == value.seq.value;
}

/// A write to a user record, with its content type as a field. The views point into the frame's bytes.
struct UserWrite {
  EventType type = EventType::put;
  std::string_view key;
  std::string_view value;
  std::string_view content_type;   ///< empty if there is none
  std::uint64_t lease_ttl_ms = 0;  ///< of the lease to which a put attaches the key; 0 if there is none
};

/// Event `index` of the frame as a client sees it. Nothing for an epoch start, a reserved record, or a record
/// that arrives or leaves by migration. Requires index < frame.events.size().
std::optional<UserWrite> user_write(const FrameView& frame, std::size_t index);

/// The value of kSlotsKey: a shard's migration state, for its next primary and its replicas.
struct SlotsNote {
  /// A hash of the shard's slots, once it holds no record of any other slot. Empty until then.
  std::string only;
  /// The newest topology version under which records migrated in or out. A node with an older topology cannot
  /// tell which of the shard's records are visible.
  std::uint64_t moved_by = 0;
  /// LastMove::gained of the shard when the note was written. 0 before topology format 9.
  Epoch last_move{};

  /// "<only>", "<only> <moved_by>" or "<only> <moved_by> <last_move>".
  std::string text() const;
  /// The inverse of text(). A missing or malformed version reads as 0.
  static SlotsNote of(std::string_view text);
};

/// The value of an epoch_start event: the shard's latest migration. A watch must deliver the source's events
/// up to `last` before any of this epoch.
struct SlotsCame {
  Epoch epoch;    ///< the destination's first epoch with the slots
  ShardId from;   ///< the source
  Position last;  ///< in the source's log; no event of these slots is later
};

/// "<epoch>;<shard>:<epoch>-<seq>", the syntax of a session token.
std::string to_string(const SlotsCame& came);
/// The inverse of to_string(). Nothing for any other text.
std::optional<SlotsCame> parse_slots_came(std::string_view text);
/// The migration that the frame announces, if it starts an epoch of a shard that has received slots.
std::optional<SlotsCame> slots_came_in(const FrameView& frame);

}  // namespace dkv
