// Short ways to write the operations of a batch in a test. Keys and values are views.
#pragma once

#include "messages/operation.hpp"

namespace dkv::linear::op {

inline dkv::Operation get(std::string_view key) { return {OpCode::get, key, {}}; }
inline dkv::Operation put(std::string_view key, std::string_view value) { return {OpCode::put, key, value}; }
inline dkv::Operation remove(std::string_view key) { return {OpCode::remove, key, {}}; }

inline dkv::Operation add(std::string_view key, std::int64_t amount, Bounds bounds = {}) {
  return {.code = OpCode::increment, .key = key, .value = {}, .amount = amount, .bounds = bounds};
}

inline dkv::Operation check(std::string_view key, Condition condition) {
  return {.code = OpCode::check, .key = key, .value = {}, .condition = condition};
}

inline dkv::Operation on_prefix(dkv::Operation operation) {
  operation.is_prefix = true;
  return operation;
}

inline dkv::Operation with_ttl(dkv::Operation operation, std::uint64_t ms) {
  operation.ttl = {Ttl::Kind::limited, ms};
  return operation;
}

}  // namespace dkv::linear::op
