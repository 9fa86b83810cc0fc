// What long commands share: a progress line with rate and time left, and a rate limit.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "gateway/cli/usage.hpp"
#include "messages/text/size_text.hpp"

namespace dkv::cli {

/// "0.4s", "12s", "3m 05s", "2h 10m", "3d 4h".
std::string format_duration(std::chrono::milliseconds duration);

/// Reports on stderr: in place on a terminal, otherwise one line every 10 seconds. A short task prints
/// nothing.
///
///     Copying: 1200000 of about 3000000 records (40%), 250000 records/s, 7s left
class ProgressMeter {
 public:
  enum class Unit : std::uint8_t { bytes, records, points };

  /// `what` starts the line, such as "Copying".
  ProgressMeter(std::string what, Unit unit);
  ~ProgressMeter() { clear(); }
  ProgressMeter(const ProgressMeter&) = delete;
  ProgressMeter& operator=(const ProgressMeter&) = delete;

  /// An estimate. Without one, or once it is exceeded, the line has no time left.
  void set_total(std::uint64_t total) { total_ = total; }
  /// Reads the clock, so call it for each batch and not for each record.
  void set_done(std::uint64_t done);
  void add(std::uint64_t amount) { set_done(done_ + amount); }
  /// Erases the line from a terminal. Call it before printing anything else.
  void clear();

  std::uint64_t done() const { return done_; }
  std::chrono::milliseconds elapsed() const;

 private:
  std::string amount_text(std::uint64_t amount) const;
  std::string line() const;

  std::string what_;
  Unit unit_;
  bool on_terminal_;
  bool is_shown_ = false;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point next_;
};

/// Limits the average bytes per second. Idle time earns a burst of a tenth of a second at most.
class RateLimit {
 public:
  /// Declares --max-rate. Without that option there is no limit.
  void declare(Usage& usage);
  /// 0: no limit.
  std::uint64_t bytes_per_second() const { return bytes_per_second_; }

  /// Counts bytes that were transferred, and returns how long to pause before the next ones.
  std::chrono::nanoseconds charge(std::uint64_t bytes);
  /// Counts them, and sleeps that long.
  void wait(std::uint64_t bytes);

 private:
  std::uint64_t bytes_per_second_ = 0;
  std::chrono::steady_clock::time_point paid_until_{};
};

}  // namespace dkv::cli
