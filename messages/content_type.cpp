#include "messages/content_type.hpp"

#include <algorithm>
#include <array>
#include <openssl/asn1.h>

#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {

bool may_have_type(const Operation& operation) {
  return operation.code == OpCode::get || operation.code == OpCode::put;
}

/// The length of the character at the start of `text`, or 0 if that is no printable UTF-8 beyond ASCII.
std::size_t wide_character_bytes(std::string_view text) {
  unsigned long point = 0;
  const int bytes =
      UTF8_getc(reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()), &point);
  const bool is_surrogate = point >= 0xd800 && point <= 0xdfff;
  return bytes > 0 && point >= 0xa0 && point <= 0x10ffff && !is_surrogate ? static_cast<std::size_t>(bytes)
                                                                          : 0;
}

/// Printable ASCII and tabs, and UTF-8 in a quoted string.
bool has_type_characters(std::string_view text) {
  bool is_quoted = false;
  bool is_escaped = false;
  while (!text.empty()) {
    const char c = text.front();
    const std::size_t bytes = (c >= ' ' && c <= '~') || c == '\t' ? 1
                              : is_quoted                         ? wide_character_bytes(text)
                                                                  : 0;
    if (bytes == 0) return false;
    if (c == '"' && !is_escaped) is_quoted = !is_quoted;
    is_escaped = c == '\\' && !is_escaped;
    text.remove_prefix(bytes);
  }
  return true;
}

/// The length of the token at the start of `text`.
std::size_t token_bytes(std::string_view text) {
  static constexpr auto kIsInToken = [] {
    std::array<bool, 256> is_in_token{};
    for (char c = '!'; c <= '~'; ++c) is_in_token[static_cast<unsigned char>(c)] = true;
    for (const char c : R"x("(),/:;<=>?@[\]{})x") is_in_token[static_cast<unsigned char>(c)] = false;
    return is_in_token;
  }();
  std::size_t bytes = 0;
  while (bytes < text.size() && kIsInToken[static_cast<unsigned char>(text[bytes])]) ++bytes;
  return bytes;
}

/// Makes `of_type` the result of the operation for the type of `result`.
void describe_type(const OperationResult& result, OperationResult& of_type) {
  of_type = {};
  of_type.code = result.code;
  of_type.version = result.version;
  if (result.code != Errc::ok) {
    of_type.message = result.message;
    of_type.moved = result.moved;
  }
  if (result.content_type) of_type.value = *result.content_type;
  // The lease travels in fields that older clients ignore here. Its TTL is in the get's own result.
  if (const auto lease = result.lease_id ? parse_lease(*result.lease_id) : std::nullopt) {
    of_type.version = lease->version;
    of_type.ttl_ms = lease->slot.value + 1U;
  }
}

}  // namespace

bool is_token(std::string_view text) { return !text.empty() && token_bytes(text) == text.size(); }

bool is_content_type(std::string_view text) {
  if (text.size() > kMaxContentTypeBytes) return false;
  const std::size_t type = token_bytes(text);
  if (type == 0 || !text.substr(type).starts_with('/')) return false;
  text.remove_prefix(type + 1);
  const std::size_t subtype = token_bytes(text);
  if (subtype == 0) return false;
  text.remove_prefix(std::min(text.find_first_not_of(" \t", subtype), text.size()));
  return text.empty() || (text.front() == ';' && has_type_characters(text));
}

std::size_t bytes_of_type(const Operation& operation) {
  return is_typed(operation) ? kTypeOperationKey.size() + operation.content_type.size() + kOperationOverhead
                             : 0;
}

TypedPlaces part_types(std::vector<Operation>& operations) {
  TypedPlaces typed;
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    if (is_typed(operations[i])) typed.push_back(i);
  }
  if (typed.empty()) return typed;
  std::vector<Operation> parted;
  parted.reserve(operations.size() + typed.size());
  for (Operation& operation : operations) {
    parted.push_back(operation);
    if (!is_typed(operation)) continue;
    Operation of_type{operation.code, kTypeOperationKey, operation.content_type};
    of_type.number = operation.number;
    parted.push_back(of_type);
  }
  operations = std::move(parted);
  return typed;
}

TypedPlaces join_types(std::vector<Operation>& operations) {
  TypedPlaces typed;
  join_types(operations, typed);
  return typed;
}

void join_types(std::vector<Operation>& operations, TypedPlaces& typed) {
  typed.clear();
  std::size_t joined = 0;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const Operation& operation = operations[i];
    Operation* last = joined == 0 ? nullptr : &operations[joined - 1];
    const bool is_of_last = operation.key == kTypeOperationKey && last != nullptr && may_have_type(*last) &&
                            last->code == operation.code && (typed.empty() || typed.back() != joined - 1);
    if (is_of_last) {
      last->content_type = operation.value;
      last->tells_type = operation.code == OpCode::get;
      typed.push_back(static_cast<std::uint32_t>(joined - 1));
    } else {
      if (joined != i) operations[joined] = operation;
      ++joined;
    }
  }
  operations.resize(joined);
}

void part_types(std::vector<OperationResult>& results, const TypedPlaces& typed) {
  if (typed.empty()) return;
  // From the back, so that each result moves only once. A failed request may have fewer results.
  auto types = static_cast<std::size_t>(std::ranges::lower_bound(typed, results.size()) - typed.begin());
  std::size_t place = results.size();
  results.resize(place + types);
  while (types > 0) {
    if (typed[types - 1] == --place) {
      describe_type(results[place], results[place + types]);
      --types;
    }
    if (types > 0) results[place + types] = std::move(results[place]);
  }
}

void join_types(std::vector<OperationResult>& results, const TypedPlaces& typed) {
  if (typed.empty()) return;
  std::size_t from = 0;
  auto next = typed.begin();
  for (std::uint32_t i = 0; from < results.size(); ++i, ++from) {
    if (from != i) results[i] = std::move(results[from]);
    if (next == typed.end() || *next != i || from + 1 == results.size()) continue;
    ++next;
    OperationResult& of_type = results[++from];
    if (results[i].code != Errc::ok || of_type.code != Errc::ok) continue;
    if (!of_type.value.empty())
      results[i].content_type = std::make_shared<const std::string>(std::move(of_type.value));
    if (of_type.ttl_ms == 0) continue;
    const SlotId slot{static_cast<std::uint16_t>(of_type.ttl_ms - 1)};
    results[i].lease_id =
        std::make_shared<const std::string>(to_string(LeaseId{slot, of_type.version, results[i].ttl_ms}));
  }
  results.resize(results.size() - std::min(results.size(), typed.size()));
}

}  // namespace dkv
