// Sizes as logs and commands print them, and as people type them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace dkv {

/// "12 bytes", "1.5 MiB".
std::string format_size(std::uint64_t bytes);

/// Bytes, from "10GiB", "1.5 t", "500kb", "100B" and the like. All units are powers of 1024, and a number
/// without one counts in `bare_unit`. Nothing if the text is malformed, or the size is 8 PiB or more.
std::optional<std::uint64_t> parse_size(std::string_view text, std::uint64_t bare_unit = 1);

}  // namespace dkv
