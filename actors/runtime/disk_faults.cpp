#include "actors/runtime/disk_faults.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
// A dead disk fails millions. One that lasts is enough, and the reopened copy meets any others again.
constexpr std::size_t kMaxFailedReads = 16;
// Also the interval of later attempts, each of which can occupy a disk for seconds.
constexpr Duration kReadErrorLastsAfter = 10s;
constexpr Duration kMaxReopenDelay = 60s;
// Errors after this much calm are a new incident.
constexpr Duration kDiskCalmAfter = 30s;
constexpr Duration kDiskRecoveryPatience = 60s;
}  // namespace

bool DiskFaults::note_read(FailedRead read) {
  if (!retries_reads_) return true;
  const std::lock_guard lock(mutex_);
  if (reads_.size() < kMaxFailedReads && std::ranges::find(reads_, read) == reads_.end())
    reads_.push_back(std::move(read));
  is_active_ = true;
  return is_lasting_;
}

void DiskFaults::note_stop() {
  const std::lock_guard lock(mutex_);
  is_active_ = is_stopped_ = true;
}

bool DiskFaults::note_damage() {
  const std::lock_guard lock(mutex_);
  is_damaged_ = true;
  return !reads_.empty();
}

bool DiskFaults::is_in_doubt() const {
  const std::lock_guard lock(mutex_);
  return !reads_.empty() && !is_lasting_;
}

std::string DiskFaults::problem() const {
  const std::lock_guard lock(mutex_);
  if (reads_.empty() || is_lasting_) return is_stopped_ ? "this copy is reopened when its disk works" : "";
  return "the disk cannot read " + reads_.front().path + " at offset " +
         std::to_string(reads_.front().offset) + ". The node is trying again";
}

bool DiskFaults::may_recover(TimePoint now) const {
  const std::lock_guard lock(mutex_);
  return troubled_since_ == kNever ? is_active_.load() : now < troubled_since_ + kDiskRecoveryPatience;
}

void DiskFaults::review(TimePoint now, const Probe& probe) {
  std::unique_lock lock(mutex_);
  if (!is_probe_due(now)) return;
  const std::vector<FailedRead> reads = reads_;
  lock.unlock();
  const bool are_readable = std::ranges::all_of(reads, probe.can_read);
  const bool disk_works = probe.disk_works();
  lock.lock();
  probed_at_ = now;
  if (!disk_works) {
    unreadable_since_ = kNever;
    is_lasting_ = false;
  } else if (needs_reopening(now, are_readable) && now >= reopens_from_) {
    phase_ = Phase::closing;
  }
}

bool DiskFaults::is_probe_due(TimePoint now) {
  const bool is_settled = !is_stopped_ && (reads_.empty() || is_lasting_);
  if (!is_settled) {
    troubled_since_ = std::min(troubled_since_, now);
  } else if (now >= reopens_from_ + kDiskCalmAfter) {
    troubled_since_ = kNever;
    reopen_delay_ = kFirstReopenDelay;
  }
  return is_active_ && phase_ == Phase::open && (!is_settled || now >= probed_at_ + kReadErrorLastsAfter);
}

bool DiskFaults::needs_reopening(TimePoint now, bool are_readable) {
  if (!are_readable) {
    unreadable_since_ = std::min(unreadable_since_, now);
    is_lasting_ = now >= unreadable_since_ + kReadErrorLastsAfter;
    // The reopened log either skips the sector or reports damage.
    return is_lasting_ && is_stopped_;
  }
  unreadable_since_ = kNever;
  if (!std::exchange(is_lasting_, false) || is_stopped_ || is_damaged_) return true;
  // The log had skipped the sector, and has now deleted its file.
  reads_.clear();
  is_active_ = false;
  return false;
}

bool DiskFaults::should_close() const {
  if (!is_active_) return false;
  const std::lock_guard lock(mutex_);
  return phase_ == Phase::closing;
}

void DiskFaults::note_closed() {
  const std::lock_guard lock(mutex_);
  phase_ = Phase::closed;
}

bool DiskFaults::is_closed() const {
  if (!is_active_) return false;
  const std::lock_guard lock(mutex_);
  return phase_ == Phase::closed;
}

void DiskFaults::note_reopening(TimePoint now) {
  const std::lock_guard lock(mutex_);
  if (!is_lasting_) reads_.clear();
  is_active_ = is_lasting_;
  is_stopped_ = is_damaged_ = false;
  phase_ = Phase::open;
  reopens_from_ = now + reopen_delay_;
  reopen_delay_ = std::min(2 * reopen_delay_, kMaxReopenDelay);
}

}  // namespace dkv
