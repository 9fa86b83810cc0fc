#include "gateway/server/node/logging.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <new>
#include <nlohmann/json.hpp>
#include <spdlog/pattern_formatter.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>
#include <utility>

#include "gateway/server/node/log_writer.hpp"
#include "gateway/text/escaping.hpp"
#include "topology/access/keys.hpp"

namespace dkv {
namespace {

bool logs_as_json = false;
spdlog::level::level_enum lowest_logged_level = spdlog::level::info;
std::mutex formatter_mutex;
// These two are never destroyed: at the exit, the writer's thread may still be waiting for the reader.
spdlog::pattern_formatter* line_formatter = nullptr;
LogWriter* log_writer = nullptr;

/// Bytes that are not UTF-8 become U+FFFD.
std::string json_log_message(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string log_message(std::string_view text) {
  const std::string shown = without_tokens(std::string(text));
  return logs_as_json ? escape_json_controls(json_log_message(shown)) : escape_controls(single_line(shown));
}

/// See systemd.exec(5). A process may inherit the variable while its standard error goes elsewhere.
bool logs_to_journal() {
  const char* stream = std::getenv("JOURNAL_STREAM");
  struct stat file {};
  return stream != nullptr && ::fstat(STDERR_FILENO, &file) == 0 &&
         stream == std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

/// The prefix of sd-daemon(3), which the journal turns into the line's priority.
class JournalPriority final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& line, const std::tm&, spdlog::memory_buf_t& out) override {
    const int priority = line.level >= spdlog::level::err    ? LOG_ERR
                         : line.level == spdlog::level::warn ? LOG_WARNING
                                                             : LOG_INFO;
    const std::string prefix = "<" + std::to_string(priority) + ">";
    out.append(prefix.data(), prefix.data() + prefix.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<JournalPriority>();
  }
};

std::string formatted_line(spdlog::level::level_enum level, std::string_view text) {
  const std::string message = log_message(text);
  spdlog::memory_buf_t line;
  const std::lock_guard lock(formatter_mutex);
  line_formatter->format(spdlog::details::log_msg("distrikvd", level, message), line);
  return {line.data(), line.size()};
}

std::string dropped_lines_report(const LogWriter::Dropped& dropped) {
  return formatted_line(spdlog::level::warn,
                        "standard error was blocked or could not be written; log lines dropped: " +
                            std::to_string(dropped.lines) +
                            ", audit lines among them: " + std::to_string(dropped.audit_lines));
}

void flush_log() { log_writer->flush(); }

ssize_t write_crash_report(void* /*cookie*/, const char* bytes, std::size_t size) {
  try {
    log_writer->write({bytes, size}, LogWriter::Kind::audit);
  } catch (const std::bad_alloc&) {
    return std::max<ssize_t>(::write(STDERR_FILENO, bytes, size), 0);
  }
  flush_log();
  return static_cast<ssize_t>(size);
}

/// Assertions, std::terminate, libzmq and LMDB print to `stderr` before they abort. If that blocked, the node
/// would stay half alive. glibc lets a program replace the stream, also for its libraries.
void send_crash_reports_to_writer() {
  FILE* const stream = ::fopencookie(
      nullptr, "w", {.read = nullptr, .write = write_crash_report, .seek = nullptr, .close = nullptr});
  if (stream == nullptr) throw std::bad_alloc();
  static char buffer[BUFSIZ];
  std::setvbuf(stream, buffer, _IOLBF, sizeof buffer);
  stderr = stream;
}

}  // namespace

void set_up_logging(const std::string& level, bool as_json) {
  logs_as_json = as_json;
  lowest_logged_level = spdlog::level::from_str(level);
  const std::string time = "%Y-%m-%dT%H:%M:%S.%e%z";
  const std::string line =
      as_json ? R"({"time":")" + time + R"(","level":"%l","message":%v})" : time + " %l %v";
  line_formatter = new spdlog::pattern_formatter();
  line_formatter->add_flag<JournalPriority>('*').set_pattern((logs_to_journal() ? "%*" : "") + line);
  log_writer = new LogWriter(STDERR_FILENO, {}, dropped_lines_report);
}

void start_log_thread() {
  log_writer->start();
  send_crash_reports_to_writer();
  std::atexit(flush_log);
  std::at_quick_exit(flush_log);
}

std::string single_line(std::string_view text) {
  std::string line(text);
  std::replace_if(
      line.begin(), line.end(), [](unsigned char c) { return c < 0x20; }, ' ');
  return line;
}

void log_line(LogLevel level, std::string_view text) {
  // In the order of LogLevel.
  constexpr spdlog::level::level_enum kLevels[] = {spdlog::level::info, spdlog::level::warn,
                                                   spdlog::level::err};
  const spdlog::level::level_enum chosen = kLevels[static_cast<int>(level)];
  if (chosen >= lowest_logged_level)
    log_writer->write(formatted_line(chosen, text), LogWriter::Kind::ordinary);
}

void log_audit_line(std::string_view text) {
  log_writer->write(formatted_line(spdlog::level::info, text), LogWriter::Kind::audit);
}

std::uint64_t dropped_log_lines() { return log_writer->dropped_lines(); }

}  // namespace dkv
