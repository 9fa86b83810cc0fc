// What nodes and the CLI both say while most keepers have lost their data folders (R28).
#pragma once

#include <string_view>

namespace dkv {

/// Starts the entry of NodeStatus::problems that reports it.
inline constexpr std::string_view kLostKeepers = "most keepers have started with empty or other data folders";

}  // namespace dkv
