#include "gateway/text/time_text.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <ctime>
#include <set>
#include <span>
#include <string_view>
#include <strings.h>

#include "gateway/text/time_zones.hpp"

namespace dkv {

namespace {

constexpr std::string_view kTimeDigits = "0123456789";
constexpr std::string_view kTimeLetters = "abcdefghijklmnopqrstuvwxyz";
constexpr std::array<std::string_view, 7> kWeekdayNames{"monday", "tuesday",  "wednesday", "thursday",
                                                        "friday", "saturday", "sunday"};
constexpr std::array<std::string_view, 12> kMonthNames{"january",   "february", "march",    "april",
                                                       "may",       "june",     "july",     "august",
                                                       "september", "october",  "november", "december"};

/// Reads lowercase text from left to right. A read that fails consumes nothing.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  std::string_view rest() const { return rest_; }
  bool at_end() const { return rest_.empty(); }
  bool skip(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  bool skip_one_of(std::string_view allowed) { return !take(allowed, 1).empty(); }
  void skip_spaces() { take(" \t"); }
  /// The longest run of these characters, up to `most`.
  std::string_view take(std::string_view allowed, std::size_t most = std::string_view::npos) {
    const std::string_view run = rest_.substr(0, std::min(most, rest_.find_first_not_of(allowed)));
    rest_.remove_prefix(run.size());
    return run;
  }
  template <class Number>
  bool number(Number& target, std::size_t least_digits, std::size_t most_digits) {
    const std::string_view digits = TimeScanner(rest_).take(kTimeDigits, most_digits);
    return digits.size() >= least_digits &&
           std::from_chars(digits.data(), digits.data() + digits.size(), target).ec == std::errc{} &&
           skip(digits);
  }
  /// An optional decimal fraction, in thousandths and rounded down.
  std::int64_t thousandths() {
    return skip_one_of(".,") ? std::stoi((std::string(take(kTimeDigits)) + "000").substr(0, 3)) : 0;
  }
  /// At least three letters of one of the names. Returns its number, from 1, or else 0.
  int name(std::span<const std::string_view> names) {
    const std::string_view word = TimeScanner(rest_).take(kTimeLetters);
    const auto found =
        std::ranges::find_if(names, [&](std::string_view one) { return one.starts_with(word); });
    return word.size() >= 3 && found != names.end() && skip(word)
               ? static_cast<int>(found - names.begin()) + 1
               : 0;
  }

 private:
  std::string_view rest_;
};

/// Without `@`, seconds have exactly 10 digits, so that 20260301 is not taken for a day in 1970.
std::optional<std::int64_t> read_unix_time(TimeScanner in) {
  const bool is_marked = in.skip("@");
  std::int64_t milliseconds = 0;
  if (in.number(milliseconds, 13, 13))
    return in.take(kTimeDigits, 6).size() % 3 == 0 && in.at_end() ? std::optional(milliseconds)
                                                                  : std::nullopt;
  std::int64_t seconds = 0;
  if (!in.number(seconds, is_marked ? 1 : 10, is_marked ? 12 : 10)) return std::nullopt;
  milliseconds = seconds * 1000 + in.thousandths();
  return in.at_end() ? std::optional(milliseconds) : std::nullopt;
}

/// What the text says. The numbers may be out of range.
struct CivilTime {
  static constexpr int kMissing = -1;
  int year = kMissing;
  int month = kMissing;
  int day = kMissing;
  int days_ago = 0;  // without a month and day
  bool has_clock = false;
  int hour = 0;
  int minute = 0;
  int second = 0;
  std::int64_t milliseconds = 0;
  std::optional<int> utc_offset_s{};
  std::string abbreviation{};
  bool has_dash_after_date = false;  // "2026-03-01-05:00" may end in an offset or in a time of day

  bool has_zone() const { return utc_offset_s || !abbreviation.empty(); }
};

/// Keeps the effects of `read` only if it succeeds.
bool try_time_part(bool (*read)(TimeScanner&, CivilTime&), TimeScanner& in, CivilTime& time) {
  TimeScanner ahead = in;
  CivilTime extended = time;
  if (!read(ahead, extended)) return false;
  in = ahead;
  time = extended;
  return true;
}

bool read_numeric_date(TimeScanner& in, CivilTime& time) {
  return in.number(time.year, 4, 4) && in.skip_one_of("-/") && in.number(time.month, 1, 2) &&
         in.skip_one_of("-/") && in.number(time.day, 1, 2);
}

/// "1 Mar 2026", "01/Mar/2026" or "March 1, 2026". The year may be missing.
bool read_named_date(TimeScanner& in, CivilTime& time) {
  constexpr std::string_view kBetween = " \t,./-";
  const bool starts_with_day = in.number(time.day, 1, 2);
  if (starts_with_day) in.take(kBetween);
  time.month = in.name(kMonthNames);
  in.take(kBetween);
  if (time.month == 0 || (!starts_with_day && !in.number(time.day, 1, 2))) return false;
  in.take(kBetween);
  in.number(time.year, 4, 4);
  return true;
}

bool read_relative_day(TimeScanner& in, CivilTime& time) {
  time.days_ago = in.skip("yesterday") ? 1 : 0;
  return time.days_ago == 1 || in.skip("today");
}

/// "20260301T143005", the basic format of ISO 8601.
bool read_compact_time(TimeScanner& in, CivilTime& time) {
  time.has_clock = in.number(time.year, 4, 4) && in.number(time.month, 2, 2) && in.number(time.day, 2, 2) &&
                   in.skip("t") && in.number(time.hour, 2, 2) && in.number(time.minute, 2, 2);
  if (in.number(time.second, 2, 2)) time.milliseconds = in.thousandths();
  return time.has_clock;
}

/// "14:30:05.25", "2:30 pm" or "2pm". "14:3" may be cut off, so only "14:3:0" is accepted.
bool read_time_of_day(TimeScanner& in, CivilTime& time) {
  time.has_clock = true;
  if (!in.number(time.hour, 1, 2)) return false;
  const bool has_minutes = in.skip(":");
  if (has_minutes && !in.number(time.minute, in.rest().find(':') == 1 ? 1 : 2, 2)) return false;
  if (in.skip(":")) {
    if (!in.number(time.second, in.rest().size() > 1 ? 1 : 2, 2)) return false;
    time.milliseconds = in.thousandths();
  }
  in.skip_spaces();
  const bool is_pm = in.skip("pm");
  if (!is_pm && !in.skip("am")) return has_minutes;
  if (time.hour < 1 || time.hour > 12) return false;
  time.hour = time.hour % 12 + (is_pm ? 12 : 0);
  return true;
}

bool read_time_zone(TimeScanner& in, CivilTime& time) {
  in.skip_spaces();
  const std::string_view word = in.take(kTimeLetters);
  if (!word.empty() && word != "z" && word != "utc" && word != "gmt") {
    time.abbreviation = word;
    return word.size() >= 3 && word.size() <= 5 && word != "ago";
  }
  time.utc_offset_s = 0;
  const int sign = in.skip("+") ? 1 : in.skip("-") ? -1 : 0;
  if (sign == 0) return !word.empty();
  int hours = 0;
  int minutes = 0;
  if (!in.number(hours, 1, 2)) return false;
  const bool has_colon = in.skip(":");
  if (!in.number(minutes, 2, 2) && has_colon) return false;
  time.utc_offset_s = sign * (hours * 60 + minutes) * 60;
  return hours < 24 && minutes < 60;
}

/// What programs print after an offset: JavaScript "(Central European Time)", Java "[Europe/Berlin]", and Go
/// "CET" or the offset again, perhaps with its monotonic clock.
bool is_zone_comment(TimeScanner in, int utc_offset_s) {
  in.skip_spaces();
  if (in.skip_one_of("([")) return !in.at_end() && in.rest().find_first_of(")]") == in.rest().size() - 1;
  CivilTime named;
  if (!read_time_zone(in, named) || named.utc_offset_s.value_or(utc_offset_s) != utc_offset_s) return false;
  if (in.skip(" m=")) in.take("+-.0123456789");
  return in.at_end();
}

std::optional<CivilTime> read_civil_time(TimeScanner in) {
  CivilTime time;
  const auto read = [&](auto part) { return try_time_part(part, in, time); };
  const bool has_weekday = in.name(kWeekdayNames) != 0;
  in.take(", \t");
  if (!read(read_compact_time)) {
    const bool has_date = read(read_numeric_date) || read(read_named_date);
    if (has_weekday && !has_date) return std::nullopt;
    const bool names_day = has_date || read(read_relative_day);
    time.has_dash_after_date = in.rest().starts_with('-');
    if (has_date) in.skip_one_of("t:_");
    in.take(", \t");
    in.skip("at ");
    if (!read(read_time_of_day) && !names_day) return std::nullopt;
  }
  read(read_time_zone);
  // `date` prints the year after the zone, and git before it.
  if (time.month != CivilTime::kMissing && time.year == CivilTime::kMissing) {
    in.skip_spaces();
    if (in.number(time.year, 4, 4) && !time.has_zone()) read(read_time_zone);
  }
  if (time.utc_offset_s && (in.rest() == " utc" || is_zone_comment(in, *time.utc_offset_s))) return time;
  return in.at_end() ? std::optional(time) : std::nullopt;
}

/// "01/03/2026" or "1.3.26".
bool has_unclear_date_order(TimeScanner in) {
  int part = 0;
  return in.number(part, 1, 2) && in.skip_one_of("-/.") && in.number(part, 1, 2) && in.skip_one_of("-/.") &&
         in.number(part, 2, 4);
}

/// Takes what the date lacks from today's.
std::tm calendar_fields(const CivilTime& time, std::int64_t now_ms) {
  const std::time_t now = now_ms / 1000 + time.utc_offset_s.value_or(0);
  std::tm fields{};
  time.utc_offset_s ? ::gmtime_r(&now, &fields) : ::localtime_r(&now, &fields);
  if (time.month == CivilTime::kMissing) {
    fields.tm_mday -= time.days_ago;
    ::timegm(&fields);  // carries into the month and year
  } else {
    if (time.month - 1 > fields.tm_mon) --fields.tm_year;
    if (time.year != CivilTime::kMissing) fields.tm_year = time.year - 1900;
    fields.tm_mon = time.month - 1;
    fields.tm_mday = time.day;
  }
  fields.tm_hour = time.hour;
  fields.tm_min = time.minute;
  fields.tm_sec = 0;
  return fields;
}

/// The Unix times in milliseconds that fit. Without an offset, the time and its abbreviation are local.
std::set<std::int64_t> time_readings(const CivilTime& time, std::int64_t now_ms) {
  constexpr int kLeapSecond = 60;
  const std::tm fields = calendar_fields(time, now_ms);
  std::set<std::int64_t> readings;
  for (const int is_summer : {0, 1}) {
    std::tm made = fields;
    made.tm_isdst = is_summer;
    const std::int64_t start = time.utc_offset_s ? ::timegm(&made) - *time.utc_offset_s : std::mktime(&made);
    // Both functions correct fields that are out of range, or that contradict tm_isdst.
    if (made.tm_mon != fields.tm_mon || made.tm_mday != fields.tm_mday || made.tm_hour != fields.tm_hour ||
        made.tm_min != fields.tm_min || time.second > kLeapSecond)
      continue;
    if (time.utc_offset_s || !time.has_zone() || ::strcasecmp(made.tm_zone, time.abbreviation.c_str()) == 0)
      readings.insert((start + time.second) * 1000 + time.milliseconds);
  }
  return readings;
}

/// Whether the local zone has this abbreviation in the winter or summer of that year.
bool is_local_abbreviation(const CivilTime& time, std::int64_t now_ms) {
  return std::ranges::any_of(std::array{1, 7}, [&](int month) {
    const CivilTime noon{
        .year = time.year, .month = month, .day = 15, .hour = 12, .abbreviation = time.abbreviation};
    return !time_readings(noon, now_ms).empty();
  });
}

/// An error's message follows the quoted text.
Result<std::int64_t> resolve_civil_time(CivilTime time, const TimeContext& context) {
  const auto ask_for_offset = [](const std::string& why) {
    return Error{Errc::bad_request, why + ": give the offset from UTC, such as +02:00, or Z for UTC"};
  };
  // Where a time of day needs a zone, it can only be an offset, if there is such a one.
  constexpr int kLowestOffsetS = -12 * 3600;
  if (time.has_dash_after_date && (context.fills_in || time.utc_offset_s < kLowestOffsetS))
    return Error{Errc::bad_request,
                 "is ambiguous: put T or a space before the time of day, as in 2026-03-01T14:30"};
  if (!context.fills_in) {
    if (time.year == CivilTime::kMissing) return Error{Errc::bad_request, "needs a date with a year"};
    if (time.has_clock && !time.has_zone()) return ask_for_offset("has no time zone");
    if (!time.has_zone()) time.utc_offset_s = 0;
  }
  if (!time.abbreviation.empty() &&
      !(context.knows_local_zone && is_local_abbreviation(time, context.now_ms))) {
    time.utc_offset_s = zone_offset_s(time.abbreviation);
    if (!time.utc_offset_s)
      return ask_for_offset(
          "is not a time in a known zone, because its abbreviation has several meanings or none");
  }
  const auto readings = time_readings(time, context.now_ms);
  if (readings.size() == 1) return *readings.begin();
  if (readings.size() > 1) return ask_for_offset("occurs twice in local time");
  // Whoever writes CET in July may mean CEST.
  time.abbreviation.clear();
  if (time_readings(time, context.now_ms).empty()) return Error{Errc::bad_request, "does not exist"};
  return ask_for_offset(
      "is ambiguous, because the local zone has another abbreviation at that time of the year");
}

}  // namespace

std::string normalized_time_text(std::string text) {
  for (const std::string_view space : {"\xc2\xa0", "\xe2\x80\xaf"}) {
    for (std::size_t at = text.find(space); at != std::string::npos; at = text.find(space, at))
      text.replace(at, space.size(), " ");
  }
  for (char& letter : text) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  return text.erase(0, text.find_first_not_of(" \t\r\n"));
}

Result<std::optional<std::int64_t>> parse_time(const std::string& text, const TimeContext& context) {
  const auto refuse = [&](const std::string& why) {
    return Error{Errc::bad_request, '"' + text + "\" " + why};
  };
  std::string plain = normalized_time_text(text);
  if (plain.starts_with('[') && plain.ends_with(']'))
    plain = plain.substr(1, plain.size() - 2);  // as in logs
  const TimeScanner in(plain);
  if (const auto unix_ms = read_unix_time(in)) {
    if (context.fills_in || plain.starts_with('@')) return unix_ms;
    return refuse("may be a duration, a date or Unix time: add a unit, or write @" + plain);
  }
  if (has_unclear_date_order(in))
    return refuse("is not a time with a clear order of day and month: start with the year, as in 2026-03-01");
  const auto civil = read_civil_time(in);
  if (!civil) return std::optional<std::int64_t>();
  const auto resolved = resolve_civil_time(*civil, context);
  if (!resolved) return refuse(resolved.error().message);
  return std::optional(*resolved);
}

}  // namespace dkv
