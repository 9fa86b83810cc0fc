#include "actors/store/type_notes.hpp"

namespace dkv {

void TypeNotes::forget() {
  generation_ = (generation_ + 1) % TypeNote::kGenerations;
  next_number_ = kUnknown;
}

void TypeNotes::observe_type(const Event& event) {
  if (event.is_of_move()) {
    forget();
  } else {
    next_number_ = number_of(event.value);
  }
}

std::uint8_t TypeNotes::number_of(std::string_view type) {
  std::size_t number = kNoType + 1;
  while (number < types_.size() && *types_[number] != type) ++number;
  if (number == kMaxTypes) return kUnknown;
  if (number == types_.size()) types_.push_back(std::make_shared<const std::string>(type));
  return static_cast<std::uint8_t>(number);
}

}  // namespace dkv
