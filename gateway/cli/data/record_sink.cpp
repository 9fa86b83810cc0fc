#include "gateway/cli/data/record_sink.hpp"

#include <charconv>
#include <cmath>
#include <fmt/core.h>
#include <optional>
#include <utility>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

/// Nothing unless the text is a whole number from 1 to `most`.
std::optional<std::uint64_t> parse_whole_ms(std::string_view text, std::uint64_t most) {
  double ms = 0;
  const char* const end = text.data() + text.size();
  const auto [at, failure] = std::from_chars(text.data(), end, ms);
  if (failure != std::errc() || at != end || ms != std::floor(ms) || ms < 1 || ms > static_cast<double>(most))
    return std::nullopt;
  return static_cast<std::uint64_t>(ms);
}

Error invalid_ttl_from() {
  return {Errc::bad_request, "'ttl_from_ms' must be a Unix time in milliseconds, such as 1800000000000"};
}

}  // namespace

Result<void> RecordSink::take(Record record) {
  if (auto valid = hold(std::move(record)); !valid) return valid;
  for (Record& held : held_) {
    if (auto taken = take_(std::move(held)); !taken) return taken;
  }
  held_.clear();
  return {};
}

Result<void> RecordSink::hold(Record record) {
  if (auto valid = check(record.put(), kMaxValueBytes); !valid) return error(valid.error().message);
  record.is_exported = record.is_exported || record.ttl_from_ms != 0;
  if (resumes_ttls_) record.ttl_from_ms = 0;
  if (auto valid = check_ttl(record); !valid) return error(valid.error().message);
  record.place = place();
  // An expired record must still replace an earlier one of its key, which may have been stored.
  record.is_expired =
      record.ttl.ms != 0 && record.age_ms(unix_time_ms()) >= record.ttl.ms && !has_seen(record.key);
  record.is_repeat =
      pass_ == Pass::store && !record.is_leased && !record.is_expired && is_repeated(record.key);
  if (record.is_repeat && !std::exchange(has_repeats_, true))
    warn("the key " + quoted_name(record.key) + " is repeated; the " + kept_record_ +
         " record of each key is stored");
  ++count_;
  line_ = 0;
  held_.push_back(std::move(record));
  return {};
}

Result<void> RecordSink::take_failure(std::string_view message) {
  const std::string failure =
      fmt::format("the export has failed, and is incomplete: {}", quoted_name(message));
  if (!allows_.partial_export)
    return error(failure + (count_ == 0 ? "" : ". To store the records that it has, add --allow-partial"));
  warn(failure);
  return {};
}

Result<void> RecordSink::check_ttl(const Record& record) const {
  constexpr std::uint64_t kEarliestMs = 1'000'000'000'000;  // in 2001. With seconds, all would seem expired
  if (record.ttl_from_ms != 0 && record.ttl_from_ms < kEarliestMs && record.ttl.ms != 0)
    return invalid_ttl_from();
  return record.is_exported ? Result<void>() : check_not_timestamp(record.ttl.ms);
}

bool RecordSink::has_seen(const std::string& key) const {
  return key == last_key_ || key_hashes_.contains(std::hash<std::string>{}(key));
}

bool RecordSink::is_repeated(const std::string& key) {
  constexpr std::size_t kMaxRememberedKeys = 2'000'000;  // about 64 MiB
  const bool repeats_last = key == last_key_;
  is_sorted_ = is_sorted_ && key >= last_key_;
  last_key_ = key;
  const std::size_t hash = std::hash<std::string>{}(key);
  if (key_hashes_.size() < kMaxRememberedKeys) return !key_hashes_.insert(hash).second;
  if (is_sorted_) return repeats_last;
  warn("from here on, a repeated key may go unnoticed and be counted twice; its " + kept_record_ +
       " record is stored");
  return repeats_last || key_hashes_.contains(hash);
}

Error RecordSink::error(const std::string& message) { return {Errc::bad_request, place() + ": " + message}; }

void RecordSink::warn(const std::string& message) {
  constexpr std::size_t kMaxWarnings = 100;  // every record may have another unknown field
  if (pass_ == Pass::check || warnings_.size() == kMaxWarnings || !warnings_.insert(message).second) return;
  std::fprintf(stderr, "distrikv: warning: %s: %s\n", place().c_str(), message.c_str());
  if (warnings_.size() == kMaxWarnings) std::fputs("distrikv: further warnings are not shown\n", stderr);
}

std::string RecordSink::place() {
  std::string record = "record " + std::to_string(count_ + 1);
  if (numbering_ == Numbering::records) return record;
  const std::string line = "line " + std::to_string(line_ == 0 ? text_.line() : line_);
  return numbering_ == Numbering::both ? line + ", " + record : line;
}

std::string quoted_name(std::string_view name) {
  constexpr std::size_t kMaxNameBytes = kMaxKeyBytes;
  return '"' + printable(name.substr(0, kMaxNameBytes)) + (name.size() > kMaxNameBytes ? "...\"" : "\"");
}

Result<Ttl> parse_ttl_ms(std::string_view text) {
  const auto ms = parse_whole_ms(text, kMaxTtlMs);
  if (!ms)
    return Error{Errc::bad_request,
                 "'ttl_ms' must be a whole number of milliseconds, from 1 ms to 100 years"};
  if (text.ends_with(".000") && *ms < 1000)
    return Error{Errc::bad_request, "'ttl_ms' is ambiguous: the point in " + quoted_name(text) +
                                        " may separate thousands; write only digits"};
  return Ttl{Ttl::Kind::limited, *ms};
}

Result<std::uint64_t> parse_ttl_from_ms(std::string_view text) {
  constexpr std::uint64_t kLatestMs = 10'000'000'000'000;  // in 2286, so microseconds are refused
  const auto ms = parse_whole_ms(text, kLatestMs);
  if (!ms) return invalid_ttl_from();
  // A spreadsheet saves the 1.8E+12 that it shows, which is wrong by days.
  if (text.find_first_of("eE") != std::string_view::npos && *ms % 1'000'000 == 0)
    return Error{Errc::bad_request,
                 fmt::format("'ttl_from_ms' was rounded to {}; write all its digits", quoted_name(text))};
  return *ms;
}

}  // namespace dkv::cli
