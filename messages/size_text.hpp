// Sizes as logs and commands print them.
#pragma once

#include <cstdint>
#include <string>

namespace dkv {

/// "12 bytes", "1.5 MiB".
std::string format_size(std::uint64_t bytes);

}  // namespace dkv
