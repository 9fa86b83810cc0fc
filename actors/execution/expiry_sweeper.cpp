#include "actors/execution/expiry_sweeper.hpp"

#include "actors/store/expiry_scan.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// Keeps a step short, since clients wait while it runs.
constexpr std::size_t kMaxSweptPerStep = 128;
// The pause after a step that left nothing behind, so that deletes share frames.
constexpr Duration kSweepInterval = 100ms;
// Shorter than the time between checkpoints, so that each drops its share of the outcomes.
constexpr Duration kHorizonInterval = 1s;
constexpr Duration kSweepPauseAfterError = 1s;
}  // namespace

void ExpirySweeper::tick(TimePoint now, bool may_write, Effects& out, const CopyRecords::Passer& is_locked) {
  if (now < wake_at()) return;
  not_before_ = now + kSweepInterval;
  if (!may_write || journal_.backpressure()) return;
  const auto remove = [&](std::string_view key) {
    const bool is_owned = state_.owns(key);
    if ((!is_owned && owner_expires_) || (is_locked && is_locked(key))) return false;
    journal_.append(is_owned ? state_.expiry_of(key) : state_.foreign_removal(key), out);
    return true;
  };
  ExpiryScan scan(state_.copy, now, disk_);
  const auto finished = scan.take_expired(kMaxSweptPerStep, remove);
  if (!disk_.is_pending() && now >= next_horizon()) {
    horizon_not_before_ = now + kHorizonInterval;
    if (scan.stores_expired_outcome())
      journal_.append({EventType::remove, horizon_key(state_.copy.wall_ms(now)), {}}, out);
  }
  if (!disk_.is_pending()) disk_ = {};
  errors_.note(state_, "cannot scan for expired records", finished, out);
  if (!finished) {
    not_before_ = now + kSweepPauseAfterError;
  } else if (!*finished) {
    not_before_ = now;
  }
}

}  // namespace dkv
