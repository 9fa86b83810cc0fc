#include "gateway/server/http/kv/scan.hpp"

#include <charconv>
#include <fmt/core.h>

#include "gateway/text/empty_bound.hpp"
#include "gateway/text/operation_text.hpp"
#include "messages/limits.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

// A cursor is a key in hex digits, which mean nothing to a URL or to JSON.
Result<std::string> read_cursor(const std::string* text) {
  std::string bytes;
  if (text == nullptr) return bytes;
  const Error wrong{Errc::bad_request,
                    "the parameter 'cursor' is invalid; use the cursor of the previous page"};
  if (text->empty() || text->size() % 2 != 0 || text->size() / 2 > kMaxKeyBytes + 1) return wrong;
  for (std::size_t i = 0; i < text->size(); i += 2) {
    unsigned byte = 0;
    const char* at = text->data() + i;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return wrong;
    bytes.push_back(static_cast<char>(byte));
  }
  return bytes;
}

/// `options` has `prefix`, `start`, `end` and `cursor`.
template <class Options>
Result<void> read_range(const Parameters& parameters, Options& options) {
  for (const auto& [name, text] :
       {std::pair{"prefix", &options.prefix}, {"start", &options.start}, {"end", &options.end}}) {
    if (const std::string* given = parameters.find(name)) *text = *given;
    if (text->size() > kMaxKeyBytes) {
      return Error{Errc::bad_request,
                   std::string("the parameter '") + name + "' exceeds the maximum key length"};
    }
  }
  auto cursor = read_cursor(parameters.find("cursor"));
  if (!cursor) return cursor.error();
  options.cursor = std::move(*cursor);
  return {};
}

}  // namespace

Result<bool> read_flag(const Parameters& parameters, const char* name) {
  const std::string* text = parameters.find(name);
  if (text == nullptr || *text == "false") return false;
  if (*text == "true" || text->empty()) return true;  // ?reverse
  return Error{Errc::bad_request, std::string("the parameter '") + name + "' must be true or false"};
}

Result<void> expect_false(const Parameters& parameters, std::initializer_list<const char*> names, const char* problem) {
  for (const char* name : names) {
    const auto flag = read_flag(parameters, name);
    if (!flag) return flag.error();
    if (*flag) return Error{Errc::bad_request, std::string("the parameter '") + name + "' " + problem};
  }
  return {};
}

Result<bool> read_confirmation(const Parameters& parameters, const char* name) {
  if (!parameters.is_set_empty(name)) return read_flag(parameters, name);
  return Error{Errc::bad_request,
               std::string("the parameter '") + name + "' is empty: it must be true or false"};
}

Result<std::uint64_t> read_whole_number(const Parameters& parameters, const char* name, std::uint64_t max,
                                    std::uint64_t if_absent, std::uint64_t min) {
  const std::string* text = parameters.find(name);
  if (text == nullptr) return if_absent;
  std::uint64_t number = 0;
  const char* end = text->data() + text->size();
  const auto [at, error] = std::from_chars(text->data(), end, number);
  if (error == std::errc() && at == end && number >= min && number <= max) return number;
  return Error{Errc::bad_request,
               fmt::format("the parameter '{}' must be from {} to {}", name, min, max)};
}

Result<ScanOptions> read_scan(const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"prefix", "start", "end", "limit", "cursor", "reverse",
                                                       "keys_only", "read", "delimiter", "count", "sizes", "slice"});
      !added) {
    return added.error();
  }
  if (const auto off = expect_false(parameters, {"slice"}, "needs 'wait'"); !off) return off.error();
  ScanOptions options;
  if (const auto range = read_range(parameters, options); !range) return range.error();
  if (const std::string* delimiter = parameters.find("delimiter")) {
    if (delimiter->empty() || delimiter->size() > kMaxKeyBytes)
      return Error{Errc::bad_request, "the parameter 'delimiter' must have 1 to 480 bytes"};
    options.delimiter = *delimiter;
  }
  const auto count = read_flag(parameters, "count");
  if (!count) return count.error();
  options.count_only = *count;
  if (options.count_only && parameters.find("limit") != nullptr)
    return Error{Errc::bad_request, "'count' and 'limit' cannot be combined"};
  const auto limit = read_whole_number(parameters, "limit", kMaxScanItems, options.limit);
  if (!limit) return limit.error();
  options.limit = *limit;
  const auto reverse = read_flag(parameters, "reverse");
  if (!reverse) return reverse.error();
  options.reverse = *reverse;
  const auto keys_only = read_flag(parameters, "keys_only");
  if (!keys_only) return keys_only.error();
  options.keys_only = *keys_only;
  const auto sizes = read_flag(parameters, "sizes");
  if (!sizes) return sizes.error();
  options.keys_only = options.keys_only || *sizes;
  options.with_sizes = *sizes;
  const auto read = parse_read_mode(parameters.find("read"));
  if (!read) return read.error();
  options.read = *read;
  return options;
}

Result<RemoveAsked> read_remove(const Target& target) {
  Parameters parameters;
  if (const auto added =
          parameters.add(target.query, {"prefix", "start", "end", "all", "with_queues", "cursor", "ack"});
      !added)
    return added.error();
  RemoveAsked asked;
  if (const auto range = read_range(parameters, asked.options); !range) return range.error();
  const auto everything = read_confirmation(parameters, "all");
  if (!everything) return everything.error();
  asked.options.everything = *everything;
  DKV_TRY(asked.options.with_queues, read_confirmation(parameters, "with_queues"));
  const auto given = [&](const std::string& name) {
    return parameters.find(name) != nullptr ? "the parameter '" + name + "'" : "";
  };
  const auto bounded = check_empty_bounds(asked.options, {given("prefix"), given("start"), given("end")});
  if (!bounded) return bounded.error();
  const auto ack = parse_ack_mode(parameters.find("ack"));
  if (!ack) return ack.error();
  asked.ack = *ack;
  return asked;
}

}  // namespace dkv::http
