// Remembers the content type of each record in a memtable, so that a read or a write of the record need not
// look up a second one.
//
// A note is taken when the record is applied, because its type is the event before it. Any other record gets
// its note from the first lookup. A migration or a snapshot may bring a type after its value, so both void
// all notes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/store/memtable.hpp"
#include "messages/frame.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

class TypeNotes {
 public:
  /// Null stands for a value without a content type.
  using Type = std::shared_ptr<const std::string>;

  /// Call it for every event, in the order of the log. Returns the note for the event's record.
  TypeNote observe(const Event& event, Position position) {
    const bool is_next = is_type_of(std::exchange(last_, position), position);
    const std::uint8_t number = std::exchange(next_number_, kNoType);
    if (event.type == EventType::put && is_type_key(event.key)) observe_type(event);
    return is_next && !event.is_of_move() ? TypeNote{number, generation_} : TypeNote{};
  }
  /// The note for a type that was looked up.
  TypeNote note_of(const Type& type) { return {type ? number_of(*type) : kNoType, generation_}; }
  /// Null if the type must be looked up. Valid until the next call of observe() or note_of().
  const Type* find(TypeNote note) const {
    return note.number != kUnknown && note.generation == generation_ ? &types_[note.number] : nullptr;
  }
  /// Voids all notes.
  void forget();

 private:
  static constexpr std::uint8_t kUnknown = 0;
  static constexpr std::uint8_t kNoType = 1;
  /// A write searches them all. Further types are looked up at each read.
  static constexpr std::size_t kMaxTypes = 64;

  void observe_type(const Event& event);
  std::uint8_t number_of(std::string_view type);

  std::vector<Type> types_{nullptr, nullptr};  // by number
  std::uint32_t generation_ = 0;
  Position last_;
  std::uint8_t next_number_ = kUnknown;
};

}  // namespace dkv
