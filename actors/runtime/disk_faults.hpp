// The I/O errors of one copy of a shard, and what follows from them (D10).
//
// A read error may pass: shared storage fails every request for a few seconds, and then has all its data. So
// the node repeats the failed reads. If they succeed, it closes the copy and opens it again, as a restart
// would. If they keep failing while the rest of the disk works, they are lasting, and count as damage.
// A copy that a failed write or sync has stopped is reopened too (R2).
//
// This object outlives a reopening, but not a rebuild. Any thread may use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "actors/runtime/time.hpp"
#include "actors/safety_rule.hpp"

namespace dkv {

struct FailedRead {
  std::string path;
  std::uint64_t offset = 0;
  std::size_t bytes = 0;
  bool operator==(const FailedRead&) const = default;
};

class DiskFaults {
 public:
  /// These may wait for the disk.
  struct Probe {
    std::function<bool()> disk_works;
    std::function<bool(const FailedRead&)> can_read;
  };

  explicit DiskFaults(SafetyRule retries_reads = {}) : retries_reads_(retries_reads) {}

  /// Returns whether this copy's read errors are known to last.
  bool note_read(FailedRead read);
  /// An I/O error has stopped the copy's log or store.
  void note_stop();
  /// The copy has found damage. Returns whether a failed read may be the cause.
  bool note_damage();

  /// There are errors that review() still follows. It takes no lock.
  bool is_active() const { return is_active_; }
  /// A read has failed, and may yet succeed.
  bool is_in_doubt() const;
  /// For the operator. Empty unless the copy is in doubt or stopped.
  std::string problem() const;
  /// The errors are recent, so the node must not exit because of them.
  bool may_recover(TimePoint now) const;

  /// The node calls this about once a second.
  void review(TimePoint now, const Probe& probe);
  bool should_close() const;
  /// The member has given up its role, so the node must reopen the copy.
  void note_closed();
  bool is_closed() const;
  /// After the copy's actors have ended, and before its files are opened again.
  void note_reopening(TimePoint now);

 private:
  enum class Phase : std::uint8_t { open, closing, closed };

  bool is_probe_due(TimePoint now);
  bool needs_reopening(TimePoint now, bool are_readable);

  static constexpr Duration kFirstReopenDelay = 1s;

  const SafetyRule retries_reads_;
  std::atomic<bool> is_active_ = false;
  mutable std::mutex mutex_;
  std::vector<FailedRead> reads_;
  Phase phase_ = Phase::open;
  bool is_stopped_ = false;
  bool is_damaged_ = false;
  bool is_lasting_ = false;
  TimePoint troubled_since_ = kNever;    // across reopenings that did not help
  TimePoint unreadable_since_ = kNever;  // while the rest of the disk has worked
  TimePoint probed_at_{};
  TimePoint reopens_from_{};
  Duration reopen_delay_ = kFirstReopenDelay;
};

}  // namespace dkv
