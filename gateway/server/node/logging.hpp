// The log of distrikvd, on standard error: one line per event, whatever its text holds.
// No call waits long for the reader: see log_writer.hpp.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"

namespace dkv {

/// Call once, before the first thread starts. `level` is debug, info, warning or error.
void set_up_logging(const std::string& level, bool as_json);

/// Call once, before any other thread starts. From then on the stream `stderr` goes through the log's queue,
/// and each of its lines, exit() and quick_exit() wait up to a second for the reader.
void start_log_thread();

/// Hides tokens. Thread-safe.
void log_line(LogLevel level, std::string_view text);

/// An info line that is written at every log level, and dropped last. Thread-safe.
void log_audit_line(std::string_view text);

/// Since the process started. Thread-safe.
std::uint64_t dropped_log_lines();

/// Replaces control characters with spaces.
std::string single_line(std::string_view text);

}  // namespace dkv
