#include "gateway/node/logging.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <utility>

#include "gateway/escaping.hpp"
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

}  // namespace

void set_up_logging(const std::string& level, bool as_json) {
  logs_as_json = as_json;
  const std::string time = "%Y-%m-%dT%H:%M:%S.%e%z";
  auto logger = spdlog::stderr_logger_mt("distrikvd");
  logger->set_pattern(as_json ? R"({"time":")" + time + R"(","level":"%l","message":%v})" : time + " %l %v");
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
