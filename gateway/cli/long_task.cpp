#include "gateway/cli/long_task.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <unistd.h>
#include <utility>

#include "gateway/cli/wait.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kMeterTerminalInterval{250};
constexpr std::chrono::milliseconds kMeterLogInterval{10'000};
constexpr std::chrono::milliseconds kRateBurst{100};

/// Bytes per second, from "10", "2.5MiB/s", "500k" and the like. All units are powers of 1024.
Result<std::uint64_t> parse_byte_rate(const std::string& text) {
  const bool names_time = text.ends_with("/s") || text.ends_with("/S");
  const auto rate = parse_size(text.substr(0, text.size() - (names_time ? 2 : 0)), 1 << 20);
  if (rate && *rate >= 1024) return *rate;
  return Error{Errc::bad_request,
               '"' + text + "\" is not a rate of at least 1KiB per second, such as 500KiB, 20MiB or 1GiB"};
}

}  // namespace

std::string format_duration(std::chrono::milliseconds duration) {
  const long long ms = std::max<long long>(duration.count(), 0);
  const long long seconds = ms / 1000;
  std::array<char, 64> text{};
  if (seconds < 10 && ms % 1000 != 0) {
    std::snprintf(text.data(), text.size(), "%lld.%llds", seconds, ms % 1000 / 100);
  } else if (seconds < 60) {
    std::snprintf(text.data(), text.size(), "%llds", seconds);
  } else if (seconds < 3600) {
    std::snprintf(text.data(), text.size(), "%lldm %02llds", seconds / 60, seconds % 60);
  } else if (seconds < 86400) {
    std::snprintf(text.data(), text.size(), "%lldh %02lldm", seconds / 3600, seconds / 60 % 60);
  } else {
    std::snprintf(text.data(), text.size(), "%lldd %lldh", seconds / 86400, seconds / 3600 % 24);
  }
  return text.data();
}

ProgressMeter::ProgressMeter(std::string what, Unit unit)
    : what_(std::move(what)),
      unit_(unit),
      on_terminal_(isatty(STDERR_FILENO) != 0),
      next_(start_ + (on_terminal_ ? kMeterTerminalInterval : kMeterLogInterval)) {}

void ProgressMeter::set_done(std::uint64_t done) {
  done_ = done;
  const auto now = std::chrono::steady_clock::now();
  if (now < next_) return;
  next_ = now + (on_terminal_ ? kMeterTerminalInterval : kMeterLogInterval);
  std::fprintf(stderr, on_terminal_ ? "\r%s\033[K" : "%s\n", line().c_str());
  is_shown_ = on_terminal_;
}

void ProgressMeter::clear() {
  if (std::exchange(is_shown_, false)) std::fputs("\r\033[K", stderr);
}

std::chrono::milliseconds ProgressMeter::elapsed() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start_);
}

std::string ProgressMeter::amount_text(std::uint64_t amount) const {
  if (unit_ == Unit::bytes) return format_size(amount);
  return std::to_string(amount) + (unit_ == Unit::points ? " points" : " records");
}

std::string ProgressMeter::line() const {
  const double per_ms = static_cast<double>(done_) / static_cast<double>(elapsed().count() + 1);
  const std::string rate = amount_text(static_cast<std::uint64_t>(per_ms * 1000)) + "/s";
  if (done_ == 0 || done_ > total_) return what_ + ": " + amount_text(done_) + ", " + rate;
  const std::chrono::milliseconds left(
      static_cast<std::int64_t>(static_cast<double>(total_ - done_) / per_ms));
  return what_ + ": " + (unit_ == Unit::bytes ? format_size(done_) : std::to_string(done_)) + " of about " +
         amount_text(total_) + " (" + std::to_string(done_ * 100 / total_) + "%), " + rate + ", " +
         format_duration(left) + " left";
}

void RateLimit::declare(Usage& usage) {
  usage.parsed("--max-rate", "RATE", bytes_per_second_, parse_byte_rate,
               "Transfer at most this much per second, such as 500KiB or 20MiB. A plain number is in MiB");
}

std::chrono::nanoseconds RateLimit::charge(std::uint64_t bytes) {
  if (bytes_per_second_ == 0) return {};
  const auto now = std::chrono::steady_clock::now();
  const std::chrono::duration<double> cost(static_cast<double>(bytes) /
                                           static_cast<double>(bytes_per_second_));
  paid_until_ =
      std::max(paid_until_, now - kRateBurst) + std::chrono::duration_cast<std::chrono::nanoseconds>(cost);
  return std::max(paid_until_, now) - now;
}

void RateLimit::wait(std::uint64_t bytes) { Wait(Wait::kSilent).pause(charge(bytes)); }

}  // namespace dkv::cli
