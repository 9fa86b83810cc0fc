// The type of a value, as in HTTP's Content-Type: its syntax, and its form in requests and replies. For its
// stored form, see messages/reserved.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"

namespace dkv {

inline constexpr std::size_t kMaxContentTypeBytes = 255;

/// RFC 9110, 5.6.2: what types, and HTTP's methods and header names, are made of.
bool is_token(std::string_view text);
/// A type/subtype, perhaps with parameters, in printable ASCII or quoted UTF-8 (RFC 9110, 8.3.1).
bool is_content_type(std::string_view text);

// In a message between processes a type is an operation of its own, directly behind the one that it belongs
// to. A node of an older release refuses it alone, by its key, and does the other.

/// The operations, by their places, to which one for their type belongs.
using TypedPlaces = std::vector<std::uint32_t>;

/// Whether it has one.
inline bool is_typed(const Operation& operation) {
  return operation.tells_type || !operation.content_type.empty();
}
/// What that takes in the message, at most, as kOperationOverhead counts it; else 0.
std::size_t bytes_of_type(const Operation& operation);

/// Gives types operations of their own.
TypedPlaces part_types(std::vector<Operation>& operations);
/// The other way round. What is behind no operation that it could belong to stays, and is refused.
TypedPlaces join_types(std::vector<Operation>& operations);
/// The same, but it reuses the memory of `typed`.
void join_types(std::vector<Operation>& operations, TypedPlaces& typed);
/// The results likewise: `typed` is what the functions above have returned for their operations.
void part_types(std::vector<OperationResult>& results, const TypedPlaces& typed);
void join_types(std::vector<OperationResult>& results, const TypedPlaces& typed);

}  // namespace dkv
