// Reads the JSON of a batch with simdjson. Only batch.cpp needs this header, which is slow to compile.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <optional>
#include <simdjson.h>
#include <string_view>

#include "messages/result.hpp"

namespace dkv::http {

/// The parser's memory is at most twice the body's size, and a few MiB. The result is valid until the parser
/// is used again. Errors: bad_request. Throws std::bad_alloc.
Result<simdjson::dom::object> parse_batch_body(simdjson::dom::parser& parser, std::string_view body);

/// The fields of a batch and of its operations. The base64 form of a field directly follows it.
enum class BatchField : std::uint8_t {
  op,
  key,
  key_b64,
  value,
  value_b64,
  prefix,
  prefix_b64,
  if_value,
  if_value_b64,
  if_match,
  if_none_match,
  content_type,
  ttl,
  lease,
  by,
  min,
  max,
  operations,
  atomic,
  read,
  ack,
  queue,
  delay,
  receipt,
};
inline constexpr std::size_t kBatchFieldCount = static_cast<std::size_t>(BatchField::receipt) + 1;

/// The fields of one object, each of which can be taken once. Strings are views into the parser. All errors
/// are bad_request.
class JsonFields {
 public:
  /// Forgets the previous object. Fails if a field is given twice.
  Result<void> load(simdjson::dom::object object);

  bool has(BatchField field) const { return present_[static_cast<std::size_t>(field)]; }
  /// Nothing if the field is missing.
  std::optional<simdjson::dom::element> take(BatchField field);
  Result<std::optional<std::string_view>> take_string(BatchField field);
  Result<std::int64_t> take_integer(BatchField field, std::int64_t absent);
  /// Takes the field as text or as base64. The bytes are valid until the next call.
  Result<std::optional<std::string_view>> take_bytes(BatchField field);
  /// Fails if a field was not taken: what the client meant by it is not known, so nothing may run.
  Result<void> expect_empty() const;

 private:
  Result<std::optional<std::string_view>> take_base64(BatchField field, BatchField encoded);
  Error unexpected_field() const;

  std::array<simdjson::dom::element, kBatchFieldCount> values_;
  std::bitset<kBatchFieldCount> present_;
  std::optional<std::string_view> unknown_;  // the first name that is no BatchField
  std::string decoded_;
};

}  // namespace dkv::http
