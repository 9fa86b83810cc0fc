#include "gateway/cli/restore/restore_time.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <chrono>
#include <ctime>
#include <optional>
#include <set>
#include <string_view>

#include "gateway/text/duration_text.hpp"

namespace dkv::cli {

namespace {

/// Reads lowercase text from left to right.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  bool at_end() const { return rest_.empty(); }
  bool skip(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  void skip_spaces() { take(" \t"); }
  /// The longest run of these characters, up to `most`.
  std::string_view take(std::string_view allowed, std::size_t most = std::string_view::npos) {
    const std::string_view run = rest_.substr(0, std::min(most, rest_.find_first_not_of(allowed)));
    rest_.remove_prefix(run.size());
    return run;
  }
  template <class Number>
  bool number(Number& target, std::size_t least_digits, std::size_t most_digits) {
    const std::string_view digits = take(kDigits, most_digits);
    return digits.size() >= least_digits &&
           std::from_chars(digits.data(), digits.data() + digits.size(), target).ec == std::errc{};
  }
  /// An optional decimal fraction, in thousandths and rounded down.
  std::int64_t thousandths() {
    if (!skip(".") && !skip(",")) return 0;
    return std::stoi((std::string(take(kDigits)) + "000").substr(0, 3));
  }

 private:
  static constexpr std::string_view kDigits = "0123456789";
  std::string_view rest_;
};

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

/// Without `@`, only 10 digits are seconds, and 13 are milliseconds. A compact date such as 2026030114 is
/// then in the future, and so refused.
std::optional<std::int64_t> read_unix_time(TimeScanner in) {
  const std::size_t digits = in.skip("@") ? 0 : 10;
  std::int64_t milliseconds = 0;
  if (TimeScanner all = in; all.number(milliseconds, 13, 13) && all.at_end()) return milliseconds;
  std::int64_t seconds = 0;
  if (!in.number(seconds, digits, digits == 0 ? 12 : digits)) return std::nullopt;
  const std::int64_t time_ms = seconds * 1000 + in.thousandths();
  return in.at_end() ? std::optional(time_ms) : std::nullopt;
}

struct CivilTime {
  bool has_date = false;
  int days_ago = 0;  // without a date
  std::tm fields{};
  std::int64_t milliseconds = 0;
  std::optional<int> utc_offset_s{};  // none: local time
};

bool read_time_zone(TimeScanner& in, CivilTime& time) {
  in.skip_spaces();
  if (in.skip("z") || in.skip("utc") || in.skip("gmt")) time.utc_offset_s = 0;
  const int sign = in.skip("+") ? 1 : in.skip("-") ? -1 : 0;
  if (sign == 0) return in.at_end();
  int hours = 0;
  int minutes = 0;
  if (!in.number(hours, 1, 2)) return false;
  if ((in.skip(":") || !in.at_end()) && !in.number(minutes, 2, 2)) return false;
  in.skip(" utc");  // as Go, and so Terraform, prints it
  time.utc_offset_s = sign * (hours * 60 + minutes) * 60;
  return in.at_end() && hours < 24 && minutes < 60;
}

/// "14:30:05.25", "2:30 pm" or "2pm".
bool read_time_of_day(TimeScanner& in, CivilTime& time) {
  std::tm& fields = time.fields;
  if (!in.number(fields.tm_hour, 1, 2)) return false;
  const bool has_minutes = in.skip(":");
  if (has_minutes && !in.number(fields.tm_min, 2, 2)) return false;
  if (in.skip(":")) {
    if (!in.number(fields.tm_sec, 2, 2)) return false;
    time.milliseconds = in.thousandths();
  }
  in.skip_spaces();
  const bool is_pm = in.skip("pm");
  if (!is_pm && !in.skip("am")) return has_minutes;
  if (fields.tm_hour < 1 || fields.tm_hour > 12) return false;
  fields.tm_hour = fields.tm_hour % 12 + (is_pm ? 12 : 0);
  return true;
}

std::optional<CivilTime> read_civil_time(TimeScanner in) {
  CivilTime time;
  std::tm& fields = time.fields;
  bool names_day = true;
  if (TimeScanner date = in; date.number(fields.tm_year, 4, 4)) {
    if (date.take("-/", 1).empty() || !date.number(fields.tm_mon, 1, 2) || date.take("-/", 1).empty() ||
        !date.number(fields.tm_mday, 1, 2))
      return std::nullopt;
    fields.tm_year -= 1900;
    fields.tm_mon -= 1;
    time.has_date = true;
    in = date;
    in.skip("t");
  } else if (in.skip("yesterday")) {
    time.days_ago = 1;
  } else {
    names_day = in.skip("today");
  }
  in.take(", \t");
  in.skip("at ");
  if (TimeScanner clock = in; read_time_of_day(clock, time)) {
    in = clock;
  } else if (!names_day) {
    return std::nullopt;
  }
  return read_time_zone(in, time) ? std::optional(time) : std::nullopt;
}

/// Rewrites a date with the name of a month, as HTTP, git and `date -u` print it. Other text is unchanged.
std::string with_numeric_date(const std::string& text) {
  constexpr std::pair<const char*, const char*> kForms[] = {{"%a, %d %b %Y", "%F"},
                                                            {"%a %b %d %T utc %Y", "%F %Tz"},
                                                            {"%a %b %d %T %Y", "%F %T"},
                                                            {"%d %b %Y", "%F"},
                                                            {"%b %d, %Y", "%F"}};
  for (const auto& [form, numeric] : kForms) {
    std::tm fields{};
    const char* rest = ::strptime(text.c_str(), form, &fields);
    std::array<char, 32> date{};
    if (rest != nullptr && std::strftime(date.data(), date.size(), numeric, &fields) > 0)
      return std::string(date.data()) + rest;
  }
  return text;
}

/// In Unix milliseconds. A time without a date is today's.
Result<std::int64_t> resolve_civil_time(CivilTime time, std::int64_t now_ms) {
  std::tm& fields = time.fields;
  if (!time.has_date) {
    const std::time_t now = now_ms / 1000 + time.utc_offset_s.value_or(0);
    std::tm today{};
    time.utc_offset_s ? ::gmtime_r(&now, &today) : ::localtime_r(&now, &today);
    today.tm_mday -= time.days_ago;
    ::timegm(&today);  // carries into the month and year
    fields.tm_year = today.tm_year;
    fields.tm_mon = today.tm_mon;
    fields.tm_mday = today.tm_mday;
  }
  std::set<std::time_t> readings;
  for (const int is_summer : {0, 1}) {
    std::tm made = fields;
    made.tm_isdst = is_summer;
    const std::time_t seconds = time.utc_offset_s ? ::timegm(&made) - *time.utc_offset_s : std::mktime(&made);
    // Both functions correct fields that are out of range, or that contradict tm_isdst.
    if (made.tm_mon == fields.tm_mon && made.tm_mday == fields.tm_mday && made.tm_hour == fields.tm_hour &&
        made.tm_min == fields.tm_min)
      readings.insert(seconds);
  }
  if (readings.empty()) return Error{Errc::bad_request, "does not exist"};
  if (readings.size() > 1)
    return Error{Errc::bad_request, "occurs twice in local time: add the offset from UTC, such as +02:00"};
  return *readings.begin() * 1000 + time.milliseconds;
}

}  // namespace

Result<RestoreTime> parse_restore_time(const std::string& text) {
  constexpr std::int64_t kClockSlackMs = 60'000;
  const auto refuse = [&](const std::string& why) {
    return Error{Errc::bad_request, '"' + text + "\" " + why};
  };
  std::string lower = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
  for (char& letter : lower) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  lower = with_numeric_date(lower.erase(0, lower.find_first_not_of(" \t")));
  const TimeScanner in(lower);
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  const std::int64_t now_ms = std::chrono::duration_cast<std::chrono::milliseconds>(since_1970).count();
  const auto age = read_age(lower);
  std::optional<std::int64_t> time_ms = age ? now_ms - *age : read_unix_time(in);
  if (const auto civil = read_civil_time(in); civil && !age) {
    const auto resolved = resolve_civil_time(*civil, now_ms);
    if (!resolved) return refuse(resolved.error().message);
    time_ms = *resolved;
  }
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
