#include "messages/value_buffers.hpp"

#include <utility>

namespace dkv {

namespace {
std::vector<std::string>& spare_values() {
  thread_local std::vector<std::string> spares;
  return spares;
}

/// Shorter values are kept inside the string itself.
bool is_worth_reusing(std::size_t bytes) {
  return bytes > std::string().capacity() && bytes <= kMaxSpareValueBytes;
}

/// An empty string, with a spare buffer if one is worth using for so many bytes.
std::string take_spare_value(std::size_t bytes) {
  std::vector<std::string>& spares = spare_values();
  const bool reuses = !spares.empty() && is_worth_reusing(bytes);
  std::string spare = reuses ? std::move(spares.back()) : std::string();
  if (reuses) spares.pop_back();
  return spare;
}
}  // namespace

[[gnu::flatten]] std::string copy_value(std::string_view value) {
  std::string copy = take_spare_value(value.size());
  copy.append(value);
  return copy;
}

[[gnu::flatten]] void recycle_values(std::vector<OperationResult>& results) {
  std::vector<std::string>& spares = spare_values();
  for (OperationResult& result : results) {
    if (spares.size() == kMaxSpareValues) return;
    if (is_worth_reusing(result.value.capacity())) spares.emplace_back(std::move(result.value)).clear();
  }
}

}  // namespace dkv
