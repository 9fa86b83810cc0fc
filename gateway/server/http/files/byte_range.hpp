// The Range header (RFC 9110, 14), for one range of bytes.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace dkv::http {

struct ByteRange {
  std::size_t first = 0;
  std::size_t length = 0;  // 0: the range is unsatisfiable
  bool operator==(const ByteRange&) const = default;
};

/// The part of `size` bytes that the header selects. Nothing if the whole value is to be sent: the header is
/// invalid, has another unit or several ranges, or asks for the end of an empty value.
std::optional<ByteRange> select_range(std::string_view header, std::size_t size);

}  // namespace dkv::http
