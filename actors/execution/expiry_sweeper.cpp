#include "actors/execution/expiry_sweeper.hpp"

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

void ExpirySweeper::tick(TimePoint now, bool may_write, Effects& out) {
  if (now < wake_at()) return;
  not_before_ = now + kSweepInterval;
  if (!may_write || journal_.backpressure()) return;
  const auto remove = [&](std::string_view key) {
    const bool is_owned = state_.owns(key);
    if (!is_owned && owner_expires_) return false;
    journal_.append(is_owned ? Event{EventType::remove, key, {}} : state_.foreign_removal(key), out);
    return true;
  };
  const auto finished = state_.copy.take_expired(now, kMaxSweptPerStep, remove, disk_);
  if (!disk_.is_pending() && now >= next_horizon()) expire_outcomes(now, out);
  if (!disk_.is_pending()) disk_ = {};
  errors_.note(state_, "cannot scan for expired records", finished, out);
  if (!finished) {
    not_before_ = now + kSweepPauseAfterError;
  } else if (!*finished) {
    not_before_ = now;
  }
}

void ExpirySweeper::expire_outcomes(TimePoint now, Effects& out) {
  horizon_not_before_ = now + kHorizonInterval;
  if (state_.copy.stores_expired_outcome(now, disk_))
    journal_.append({EventType::remove, horizon_key(state_.copy.wall_ms(now)), {}}, out);
}

}  // namespace dkv
