// The log of distrikvd, on standard error: one line per event, whatever its text holds.
#pragma once

#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"

namespace dkv {

/// Call once, before the first thread starts. `level` is debug, info, warning or error.
void set_up_logging(const std::string& level, bool as_json);

/// Hides tokens. Thread-safe.
void log_line(LogLevel level, std::string_view text);

/// An info line that is written at every log level. Thread-safe.
void log_audit_line(std::string_view text);

/// Replaces control characters with spaces.
std::string single_line(std::string_view text);

}  // namespace dkv
