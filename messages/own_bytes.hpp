// Makes operations independent of the buffers that their views point into.
#pragma once

#include <string>
#include <string_view>

#include "messages/operation.hpp"

namespace dkv {

/// Copies the bytes of a range of operations into `storage`, which must then neither move nor change.
template <class Operations>
void own_bytes(Operations&& operations, std::string& storage) {
  std::size_t bytes = 0;
  for (const Operation& operation : operations)
    bytes += payload_bytes(operation) + operation.content_type.size();
  storage.clear();
  storage.reserve(bytes);
  const auto keep = [&](std::string_view& text) {
    if (text.empty()) return;
    const std::size_t start = storage.size();
    storage.append(text);
    text = std::string_view(storage.data() + start, text.size());
  };
  for (Operation& operation : operations) {
    keep(operation.key);
    keep(operation.value);
    keep(operation.content_type);
    keep(operation.condition.value);
  }
}

}  // namespace dkv
