#include "gateway/common/json/json_fields.hpp"

#include <new>
#include <string>

#include "gateway/text/escaping.hpp"
#include "messages/codec/base64.hpp"
#include "messages/limits.hpp"

namespace dkv::http {

namespace {

/// In the order of BatchField.
constexpr std::array<std::string_view, kBatchFieldCount> kBatchFieldNames = {
    "op",         "key",      "key_b64",      "value",    "value_b64",     "prefix",
    "prefix_b64", "if_value", "if_value_b64", "if_match", "if_none_match", "content_type",
    "ttl",        "lease",    "by",           "min",      "max",           "operations",
    "atomic",     "read",     "ack",          "queue",    "delay",         "receipt"};

/// A batch has four levels. More are parsed so that an error can name the field that holds an object.
constexpr std::size_t kMaxBatchDepth = 64;
/// Punctuation and numbers. The parser needs up to 12 bytes for each such byte. An operation has at most 110.
constexpr std::size_t kMaxBatchStructureBytes = 128 * kMaxOperations;
/// An error quotes this much of an unknown field's name.
constexpr std::size_t kQuotedFieldBytes = 40;

[[gnu::cold, gnu::noinline]] Error field_error(BatchField field, std::string_view problem) {
  const std::string name(kBatchFieldNames[static_cast<std::size_t>(field)]);
  return {Errc::bad_request, "'" + name + "' " + std::string(problem)};
}

[[gnu::cold, gnu::noinline]] Error repeated_field(std::string_view name) {
  return {Errc::bad_request, "the field '" + std::string(name) + "' is given twice"};
}

/// kBatchFieldCount if there is no such field. Unrolled, each comparison is with a constant.
std::size_t field_index(std::string_view name) {
#pragma GCC unroll 32
  for (std::size_t index = 0; index < kBatchFieldCount; ++index) {
    if (name == kBatchFieldNames[index]) return index;
  }
  return kBatchFieldCount;
}

/// Whether too much of the text is neither white space nor inside a string. As in simdjson, a backslash
/// escapes a quote outside of strings too.
bool has_too_much_structure(std::string_view text) {
  if (text.size() <= kMaxBatchStructureBytes) return false;
  std::size_t bytes = 0;
  bool is_in_string = false;
  bool is_escaped = false;
  for (const char c : text) {
    const bool is_space = c == ' ' || c == '\n' || c == '\r' || c == '\t';
    if (!is_in_string && !is_space && ++bytes > kMaxBatchStructureBytes) return true;
    if (c == '"' && !is_escaped) is_in_string = !is_in_string;
    is_escaped = c == '\\' && !is_escaped;
  }
  return false;
}

/// Newer versions of simdjson have a code for integers over 64 bits. A template, because the others lack it.
template <class Code>
Code with_one_number_error(Code code) {
  if constexpr (requires { Code::BIGINT_ERROR; }) {
    if (code == Code::BIGINT_ERROR) return Code::NUMBER_ERROR;
  }
  return code;
}

Error batch_syntax_error(simdjson::error_code code) {
  const auto with_cause = [](const std::string& cause) {
    return Error{Errc::bad_request, R"(the body must be a JSON object: {"operations": [...]})" + cause};
  };
  switch (with_one_number_error(code)) {
    case simdjson::MEMALLOC:
      throw std::bad_alloc();
    case simdjson::DEPTH_ERROR:
    case simdjson::CAPACITY:
      return {Errc::bad_request,
              "the JSON is nested too deeply, or has too many elements for a batch of 4,096 operations; "
              "a value must be a string"};
    case simdjson::INCORRECT_TYPE:
    case simdjson::EMPTY:
      return with_cause("");
    case simdjson::NUMBER_ERROR:
      return with_cause("; each number must be a signed 64-bit integer");
    case simdjson::UTF8_ERROR:
      return with_cause("; it is not valid UTF-8");
    case simdjson::STRING_ERROR:
    case simdjson::UNESCAPED_CHARS:
      return with_cause("; a string has an invalid escape or an unescaped control character");
    default:
      return with_cause("; it is not valid JSON");
  }
}

}  // namespace

Result<simdjson::dom::object> parse_batch_body(simdjson::dom::parser& parser, std::string_view body) {
  // Some editors write a byte-order mark, and some C programs send the NUL that ends their string.
  if (body.starts_with("\xEF\xBB\xBF")) body.remove_prefix(3);
  body = body.substr(0, body.find('\0'));
  if (body.empty()) return batch_syntax_error(simdjson::EMPTY);
  if (has_too_much_structure(body)) return batch_syntax_error(simdjson::CAPACITY);
  if (parser.capacity() < body.size()) {
    if (const auto code = parser.allocate(body.size(), kMaxBatchDepth)) return batch_syntax_error(code);
  }
  // The parser reads beyond the end of its input. Its own padded copy would live as long as the parser.
  const simdjson::padded_string padded(body);
  if (padded.data() == nullptr) return batch_syntax_error(simdjson::MEMALLOC);
  simdjson::dom::object object;
  if (const auto code = parser.parse(padded).get(object)) return batch_syntax_error(code);
  return object;
}

Result<void> JsonFields::load(simdjson::dom::object object) {
  present_.reset();
  unknown_.reset();
  for (const auto [name, value] : object) {
    const std::size_t index = field_index(name);
    if (index == kBatchFieldCount) {
      if (!unknown_) unknown_ = name;
      continue;
    }
    if (present_[index]) return repeated_field(name);
    present_[index] = true;
    values_[index] = value;
  }
  return {};
}

std::optional<simdjson::dom::element> JsonFields::take(BatchField field) {
  if (!has(field)) return std::nullopt;
  const auto index = static_cast<std::size_t>(field);
  present_[index] = false;
  return values_[index];
}

Result<std::optional<std::string_view>> JsonFields::take_string(BatchField field) {
  const auto value = take(field);
  if (!value) return std::optional<std::string_view>();
  std::string_view text;
  if (value->get(text) == simdjson::SUCCESS) return std::optional(text);
  const bool is_value = field == BatchField::value || field == BatchField::if_value;
  return field_error(
      field, is_value ? "must be a string; to store JSON, send its text as a string" : "must be a string");
}

Result<std::int64_t> JsonFields::take_integer(BatchField field, std::int64_t absent) {
  const auto value = take(field);
  std::int64_t number = absent;
  if (value && value->get(number) != simdjson::SUCCESS)
    return field_error(field, "must be a signed 64-bit integer");
  return number;
}

Result<std::optional<std::string_view>> JsonFields::take_bytes(BatchField field) {
  const auto encoded = static_cast<BatchField>(static_cast<std::size_t>(field) + 1);
  return has(encoded) ? take_base64(field, encoded) : take_string(field);
}

[[gnu::noinline]] Result<std::optional<std::string_view>> JsonFields::take_base64(BatchField field,
                                                                                  BatchField encoded) {
  if (has(field)) return field_error(field, "is given twice: as text and as base64");
  const auto text = take_string(encoded);
  if (!text) return text.error();
  auto bytes = from_base64(text->value_or(""));
  if (!bytes) return field_error(encoded, "must be base64 with padding");
  decoded_ = std::move(*bytes);
  return std::optional<std::string_view>(decoded_);
}

Result<void> JsonFields::expect_empty() const {
  if (!unknown_ && present_.none()) return {};
  return unexpected_field();
}

[[gnu::noinline]] Error JsonFields::unexpected_field() const {
  std::size_t first = 0;
  while (!unknown_ && !present_[first]) ++first;
  const std::string name(unknown_.value_or(kBatchFieldNames[first]).substr(0, kQuotedFieldBytes));
  return {Errc::bad_request, "unexpected field '" + escape_controls(name) + "'"};
}

}  // namespace dkv::http
