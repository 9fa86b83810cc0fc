#include "gateway/node/logging.hpp"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>
#include <utility>

#include "gateway/text/escaping.hpp"
#include "topology/access/keys.hpp"

namespace dkv {
namespace {

bool logs_as_json = false;
std::shared_ptr<spdlog::logger> audit_logger;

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

}  // namespace

void set_up_logging(const std::string& level, bool as_json) {
  logs_as_json = as_json;
  const std::string time = "%Y-%m-%dT%H:%M:%S.%e%z";
  auto logger = spdlog::stderr_logger_mt("distrikvd");
  const std::string line =
      as_json ? R"({"time":")" + time + R"(","level":"%l","message":%v})" : time + " %l %v";
  auto formatter = std::make_unique<spdlog::pattern_formatter>();
  formatter->add_flag<JournalPriority>('*').set_pattern((logs_to_journal() ? "%*" : "") + line);
  logger->set_formatter(std::move(formatter));
  audit_logger = logger->clone("audit");
  logger->set_level(spdlog::level::from_str(level));
  spdlog::set_default_logger(std::move(logger));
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
  spdlog::log(kLevels[static_cast<int>(level)], "{}", log_message(text));
}

void log_audit_line(std::string_view text) { audit_logger->info("{}", log_message(text)); }

}  // namespace dkv
