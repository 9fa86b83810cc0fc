#include "gateway/server/http/files/byte_range.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "gateway/server/http/protocol/head.hpp"

namespace dkv::http {

namespace {

/// Nothing unless `text` is one or more digits. A number that does not fit is beyond any value's end.
std::optional<std::size_t> byte_position(std::string_view text) {
  std::size_t position = SIZE_MAX;
  const char* end = text.data() + text.size();
  if (text.empty() || std::from_chars(text.data(), end, position).ptr != end) return std::nullopt;
  return position;
}

}  // namespace

std::optional<ByteRange> select_range(std::string_view header, std::size_t size) {
  constexpr std::string_view kUnit = "bytes=";
  constexpr std::string_view kSeparators = ", \t";  // a list may have empty elements (5.6.1.2)
  if (!same_name(header.substr(0, kUnit.size()), kUnit)) return std::nullopt;
  std::string_view range = header.substr(0, header.find_last_not_of(kSeparators) + 1).substr(kUnit.size());
  range.remove_prefix(std::min(range.find_first_not_of(kSeparators), range.size()));
  const std::size_t dash = range.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto first = byte_position(range.substr(0, dash));
  const auto last = byte_position(range.substr(dash + 1));
  if (dash == 0) {
    if (!last || (*last > 0 && size == 0)) return std::nullopt;
    const std::size_t length = std::min(*last, size);
    return ByteRange{size - length, length};
  }
  const bool is_open = dash + 1 == range.size();
  if (!first || (!is_open && (!last || *last < *first))) return std::nullopt;
  if (*first >= size) return ByteRange{size, 0};
  return ByteRange{*first, std::min(last.value_or(SIZE_MAX), size - 1) - *first + 1};
}

}  // namespace dkv::http
