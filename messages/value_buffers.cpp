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
}  // namespace

[[gnu::flatten]] std::string copy_value(std::string_view value) {
  std::vector<std::string>& spares = spare_values();
  if (spares.empty() || !is_worth_reusing(value.size())) return std::string(value);
  std::string copy = std::move(spares.back());
  spares.pop_back();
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
