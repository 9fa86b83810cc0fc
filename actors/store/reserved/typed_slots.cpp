#include "actors/store/reserved/typed_slots.hpp"

#include <optional>
#include <string>
#include <utility>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
// Each may cost a read from the disk while the node starts.
constexpr std::size_t kMaxSearchedTypedSlots = 1024;
}  // namespace

/// Content types sort first in their slot, so each slot that has reserved records costs one seek.
void TypedSlots::load(Store& store) {
  std::size_t found = slots_.count();
  for (std::optional<std::uint16_t> slot = std::uint16_t{0}; slot;) {
    const std::uint16_t sought = *std::exchange(slot, std::nullopt);
    const auto look = [&](std::string_view key) {
      if (!is_reserved(key)) return Store::Step::stop;
      if (is_type_key(key) && !slots_[slot_in(key) % kSlotCount]) {
        add(slot_in(key));
        ++found;
      }
      if (slot_in(key) + std::size_t{1} < kSlotCount) slot = static_cast<std::uint16_t>(slot_in(key) + 1);
      return Store::Step::stop;
    };
    if (found > kMaxSearchedTypedSlots ||
        !store.scan(first_type_key(sought), look, [](const RecordView&) { return false; })) {
      is_empty_ = false;
      slots_.set();
      return;
    }
  }
}

}  // namespace dkv
