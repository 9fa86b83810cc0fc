#include "actors/store/disk_budget.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace dkv {

namespace {
// The disk is measured at this interval, and whenever the node has claimed this part of the room.
constexpr Duration kDiskMeasureInterval = 100ms;
constexpr std::uint64_t kDiskMeasureShare = 16;
// The pause between checkpoints that only serve to free space.
constexpr Duration kReclaimInterval = 250ms;
// Less log is not worth a checkpoint, or a writer's wait for one.
constexpr std::uint64_t kReclaimableLogBytes = std::uint64_t{128} << 10;
// Within this time every copy trims its log and releases its free pages.
constexpr Duration kReclaimTime = 1200ms;
// A disk without room counts as full after this time, even if checkpoints never pause.
constexpr Duration kLongestReclaim = 5s;
constexpr Duration kHeadroomLifetime = 2s;
// After this many failed checkpoints the disk is full, whatever it reports. A quota may be exceeded.
constexpr int kFailuresUntilFull = 5;

// A full disk accepts writes again with this much room, or this part of a small reserve. Otherwise
// each trimmed log segment would end the state.
constexpr std::uint64_t kResumeBytes = std::uint64_t{1} << 20;
constexpr std::uint64_t kResumeShare = 4;

// Parts of the reserve.
constexpr std::uint64_t kOverdraftShare = 32;  // claims may exceed the room by this much
constexpr std::uint64_t kLogTailShare = 8;     // for the tails of all logs
constexpr std::uint64_t kLeastTailShare = 64;  // the same, once the reserve is used up

std::uint64_t bytes_beyond(std::uint64_t bytes, std::uint64_t taken) {
  return bytes == UINT64_MAX ? bytes : bytes - std::min(bytes, taken);
}

void extend_until(std::atomic<TimePoint>& until, TimePoint end) {
  TimePoint known = until;
  while (known < end && !until.compare_exchange_weak(known, end)) continue;
}
}  // namespace

/// The report of a volatile copy has no headroom, and must not hide that of a durable one.
void DiskLedger::note_report(NodeId node, const peer::Headroom& headroom, TimePoint now) {
  const std::lock_guard lock(mutex_);
  Report& report = reports_[node];
  if (headroom != peer::Headroom{} || now >= report.heard_at + kHeadroomLifetime) report = {headroom, now};
}

std::optional<peer::Headroom> DiskLedger::report_of(NodeId node) const {
  const std::lock_guard lock(mutex_);
  const auto found = reports_.find(node);
  return found == reports_.end() ? std::nullopt : std::optional(found->second.headroom);
}

DiskBudget::DiskBudget(const Store& store, std::shared_ptr<DiskLedger> ledger, DiskRules rules)
    : store_(&store), ledger_(std::move(ledger)), rules_(rules) {
  membership_.set(1);
}

void DiskBudget::claim_at_least(std::uint64_t store_bytes) {
  store_bytes_ = store_bytes;
  unmeasured_bytes_ = std::max(unmeasured_bytes_ + std::exchange(unclaimed_bytes_, 0), in_flight_bytes_);
  claimed_bytes_ = std::max(claimed_bytes_, store_bytes + unmeasured_bytes_);
  claim_.set(claimed_bytes_);
  if (promise_.amount() != 0) promise(0);
}

void DiskBudget::promise(std::uint64_t bytes) const {
  promise_.set(2 * bytes);
  uncommitted_promise_.set(bytes);
}

std::uint64_t DiskBudget::ever_claimed() const {
  const std::uint64_t claims = ledger_->claims->used();
  return claims + ledger_->settled_bytes;
}

void DiskBudget::raise_claim(std::uint64_t store_bytes) {
  uncommitted_.add(unclaimed_bytes_);
  claim_at_least(store_bytes);
}

void DiskBudget::on_checkpoint(std::uint64_t store_bytes) {
  unmeasured_bytes_ += bytes_beyond(store_bytes_ + unclaimed_bytes_, store_bytes);
  store_bytes_ = store_bytes;
  measures_at_ = {};
}

void DiskBudget::set_unapplied(std::uint64_t bytes) {
  uncommitted_.set(0);
  in_flight_bytes_ = 2 * bytes;  // no memtable has them yet
  claim_at_least(store_bytes_);
}

void DiskBudget::tick(const Pending& pending, TimePoint now) {
  claim_at_least(pending.store_bytes);
  if (now >= measures_at_ || ever_claimed() - claimed_at_measure_ > level_.room / kDiskMeasureShare)
    measure(pending, now);
  judge(pending, now);
}

/// A claim is lowered only here, when the free space shows what has been written.
void DiskBudget::measure(const Pending& pending, TimePoint now) {
  const bool was_ample = had_room_at_ && level_.room >= kScarceRoomBytes;
  settled_at_measure_ = ledger_->settled_bytes;  // first: the level may lack what others settle from now on
  level_ = store_->disk_level();
  if (was_ample && level_.room < kScarceRoomBytes) extend_until(ledger_->reclaims_until, now + kReclaimTime);
  unmeasured_bytes_ = in_flight_bytes_;
  const std::uint64_t before = std::exchange(claimed_bytes_, pending.store_bytes + unmeasured_bytes_);
  ledger_->settled_bytes += before - claimed_bytes_;
  settled_at_measure_ += before - claimed_bytes_;
  claim_.set(claimed_bytes_);
  claimed_at_measure_ = ever_claimed();
  measures_at_ = now + kDiskMeasureInterval;
}

void DiskBudget::judge(const Pending& pending, TimePoint now) {
  const bool is_scarce = level_.room < kScarceRoomBytes;
  if (pending.failed_checkpoints >= (is_scarce ? 2 : kFailuresUntilFull)) {
    extend_until(ledger_->stuck_until, now + kReclaimTime);
  } else if (is_scarce && pending.log_bytes + in_flight_bytes_ >= kReclaimableLogBytes) {
    extend_until(ledger_->reclaims_until, now + kReclaimInterval + kDiskMeasureInterval);
  }
  is_stuck_ = now < ledger_->stuck_until.load();
  is_reclaiming_ = now < ledger_->reclaims_until.load();
  if (level_.room > (is_full_ ? std::min(kResumeBytes, level_.reserve / kResumeShare) : 0)) {
    had_room_at_ = now;
    is_full_ = false;
  } else if (!had_room_at_ || now >= *had_room_at_ + (is_reclaiming_ ? kLongestReclaim : kReclaimInterval)) {
    is_full_ = true;
  }
  is_full_ = is_full_ || is_stuck_;
}

void DiskBudget::on_freeze(std::uint64_t log_bytes, TimePoint now) {
  follows_large_checkpoint_ = log_bytes >= kReclaimableLogBytes;
  checkpoints_at_ = now + kReclaimInterval;
}

std::uint64_t DiskBudget::own_room() const {
  return bytes_beyond(level_.room, bytes_beyond(ledger_->claims->used(), claimed_bytes_));
}

/// While any room is left, one more write may reach into the reserve. So the disk becomes full for large and
/// small writes at the same point.
peer::Headroom DiskBudget::headroom() const {
  if (is_full_) return {0, 0};
  DiskLevel level = level_;
  if (!rules_.claims) return level.room == 0 ? peer::Headroom{0, UINT64_MAX} : peer::Headroom{};
  // What other copies have settled since the measurement may be on the disk by now.
  std::uint64_t claims = bytes_beyond(ever_claimed(), settled_at_measure_);
  if (ledger_->settled_bytes != settled_at_measure_ && claims >= level.room / 2) {
    claims = ledger_->claims->used();
    level = store_->disk_level();
  }
  claims -= std::min(claims, promise_.amount());
  const bool has_room = bytes_beyond(claims, level.reserve / kOverdraftShare) < level.room;
  return {has_room ? bytes_beyond(level.usable, claims) : 0,
          is_reclaiming_ || level.room == 0 ? UINT64_MAX : level.usable};
}

std::optional<Error> DiskBudget::refusal(std::uint64_t bytes) const {
  const std::uint64_t needed = 2 * bytes;  // in the log and in the store
  if (bytes >= kClaimStepBytes) promise(std::max(uncommitted_promise_.amount(), bytes));
  const peer::Headroom left = headroom();
  if (needed < left.now) return std::nullopt;
  promise(0);
  if (needed < left.later)
    return Error{Errc::overloaded, "the disk is nearly full, and space is being reclaimed; retry shortly"};
  std::string message = is_full_ ? "the disk is full: only deletes are accepted until space is freed"
                                 : "the disk is full: a write of this size does not fit";
  if (!level_.can_punch) {
    message +=
        ". Its file system cannot punch holes, so deletes make room only in their own shard, and "
        "large values may need more disk space";
  }
  return Error{Errc::disk_full, std::move(message)};
}

bool DiskBudget::fits_reserve(std::uint64_t bytes) const {
  return rules_.catch_up && bytes < bytes_beyond(store_->disk_level().usable, ledger_->claims->used());
}

bool DiskBudget::wants_checkpoint(std::uint64_t log_bytes, bool has_removals, TimePoint now) const {
  const bool is_pressed = ledger_->claims->used() >= level_.room / 2;
  if (!is_pressed && level_.room >= kScarceRoomBytes) return false;
  const bool is_large = log_bytes >= kReclaimableLogBytes;
  if (now < checkpoints_at_) return is_pressed && is_large;
  // A few events can keep the log segment of the last checkpoint from being deleted.
  return is_large || has_removals || follows_large_checkpoint_ || (is_pressed && !is_full_);
}

std::uint64_t DiskBudget::log_tail_bytes() const {
  if (!rules_.log_tail || level_.room == UINT64_MAX) return 0;
  const std::uint64_t all = is_stuck_ || level_.usable == 0
                                ? level_.reserve / kLeastTailShare
                                : level_.reserve / kLogTailShare + level_.room / 2;
  return all / ledger_->copies->used();
}

}  // namespace dkv
