// The log of distrikvd, on standard error: one line per event, whatever its text holds.
#pragma once

#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"

namespace dkv {

/// Call once, before the first thread starts. `level` is debug, info, warning or error.
void set_up_logging(const std::string& level, bool as_json);

/// Thread-safe.
void log_line(LogLevel level, std::string_view text);

/// Replaces control characters with spaces.
std::string single_line(std::string_view text);

}  // namespace dkv
