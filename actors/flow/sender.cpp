#include "actors/flow/sender.hpp"

namespace dkv {

namespace {
/// A prime, so that all bits of an id select its entry.
constexpr std::size_t kRememberedSenders = 4093;
}  // namespace

void SenderNames::remember(SenderId sender, std::string_view name) {
  const std::lock_guard lock(mutex_);
  names_.resize(kRememberedSenders);
  auto& entry = names_[sender % kRememberedSenders];
  entry.first = sender;
  entry.second = name;
}

std::string SenderNames::name_of(SenderId sender) const {
  const std::lock_guard lock(mutex_);
  const std::size_t index = sender % kRememberedSenders;
  return index < names_.size() && names_[index].first == sender ? names_[index].second : "unknown";
}

}  // namespace dkv
