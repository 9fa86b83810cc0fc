// Makes operations independent of the buffers that their views point into.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"

namespace dkv {

/// Copies the bytes of `count` operations into `storage`, which must then neither move nor change.
/// `operation_at` returns a reference to each.
template <class At>
void own_bytes(std::size_t count, const At& operation_at, std::string& storage) {
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < count; ++i)
    bytes += payload_bytes(operation_at(i)) + operation_at(i).content_type.size();
  storage.clear();
  storage.reserve(bytes);
  const auto keep = [&](std::string_view& text) {
    if (text.empty()) return;
    const std::size_t start = storage.size();
    storage.append(text);
    text = std::string_view(storage.data() + start, text.size());
  };
  for (std::size_t i = 0; i < count; ++i) {
    Operation& operation = operation_at(i);
    keep(operation.key);
    keep(operation.value);
    keep(operation.content_type);
    keep(operation.condition.value);
  }
}

inline void own_bytes(std::vector<Operation>& operations, std::string& storage) {
  const auto operation_at = [&](std::size_t i) -> Operation& { return operations[i]; };
  own_bytes(operations.size(), operation_at, storage);
}

}  // namespace dkv
