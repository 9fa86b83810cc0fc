#include "gateway/cli/restore/restore_time.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>

#include "gateway/cli/wall_clock.hpp"
#include "gateway/text/duration_text.hpp"
#include "gateway/text/time_text.hpp"

namespace dkv::cli {

namespace {

/// "1h30m ago", in milliseconds.
std::optional<std::int64_t> read_age(std::string text) {
  constexpr std::string_view kAgo = "ago";
  if (text == "now") return 0;
  if (text == "yesterday") text = "1d ago";
  if (!text.ends_with(kAgo)) return std::nullopt;
  if (text.starts_with("a ") || text.starts_with("an ")) text.erase(0, text.find(' ')).front() = '1';
  text.resize(text.size() - kAgo.size());
  std::ranges::replace(text, ',', '.');
  const auto age = parse_duration(text, std::chrono::milliseconds(0));  // "10 ago" may mean minutes
  return age ? std::optional<std::int64_t>(age->count()) : std::nullopt;
}

}  // namespace

Result<RestoreTime> parse_restore_time(const std::string& text) {
  constexpr std::int64_t kClockSlackMs = 60'000;
  const auto refuse = [&](const std::string& why) {
    return Error{Errc::bad_request, '"' + text + "\" " + why};
  };
  const auto now_ms = static_cast<std::int64_t>(unix_time_ms());
  const auto age = read_age(normalized_time_text(text));
  const auto parsed = age ? std::optional(now_ms - *age)
                          : parse_time(text, {.now_ms = now_ms, .knows_local_zone = true, .fills_in = true});
  if (!parsed) return parsed.error();
  const std::optional<std::int64_t> time_ms = *parsed;
  if (!time_ms)
    return refuse(R"(is not a time such as "2026-03-01 14:30:00", 2026-03-01T09:00:00Z or "10m ago")");
  // The newest point would be chosen, which may be from after the mistake.
  if (*time_ms > now_ms + kClockSlackMs)
    return refuse(
        "is in the future. A time without a zone is local, and one without a date is today's. If a clock is "
        "wrong, use --point");
  return RestoreTime{static_cast<std::uint64_t>(std::max<std::int64_t>(*time_ms, 0)), age};
}

}  // namespace dkv::cli
