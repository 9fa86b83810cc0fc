#include "actors/store/copy_health.hpp"

#include <utility>

#include "actors/runtime/disk_faults.hpp"

namespace dkv {

namespace {
constexpr std::size_t kMaxDamageTextBytes = 400;

/// The text may quote damaged bytes, or come from a damaged marker file.
std::string printable_damage(std::string_view text) {
  std::string line(text.substr(0, std::min(text.find('\n'), kMaxDamageTextBytes)));
  for (char& letter : line) {
    if (letter < ' ' || letter > '~') letter = '?';
  }
  return line.empty() ? "the cause is unknown" : line;
}
}  // namespace

CopyHealth::CopyHealth(std::function<void()> wake)
    : wake_(std::move(wake)), faults_(std::make_shared<DiskFaults>()) {}

template <class Change>
void CopyHealth::change_and_wake(Change change) {
  {
    const std::lock_guard lock(mutex_);
    change();
  }
  if (wake_) wake_();
}

void CopyHealth::note_damage(std::string_view what, bool needs_marker) {
  if (is_damaged_) return;
  change_and_wake([&] {
    state_.damage = printable_damage(what);
    follows_failed_read_ = faults_->note_damage();
    // A marker would outlast the error.
    state_.needs_marker = needs_marker && !follows_failed_read_;
    is_damaged_ = true;
  });
}

bool CopyHealth::is_in_doubt() const { return follows_failed_read_ && faults_->is_in_doubt(); }

std::string CopyHealth::damage() const {
  const std::lock_guard lock(mutex_);
  return state_.damage;
}

void CopyHealth::set_wants_rebuild(bool wants) {
  change_and_wake([&] {
    state_.wants_rebuild = wants;
    obstacle_.reset();
  });
}

std::optional<CopyHealth::Obstacle> CopyHealth::obstacle() const {
  const std::lock_guard lock(mutex_);
  return obstacle_;
}

void CopyHealth::release(bool keeps_files, bool discards_files) {
  change_and_wake([&] {
    state_.is_released = true;
    state_.keeps_files = keeps_files;
    state_.discards_old_files = discards_files;
  });
}

void CopyHealth::discard_old_files() {
  has_old_files_ = false;
  change_and_wake([&] { state_.discards_old_files = true; });
}

void CopyHealth::set_standing(bool is_in_sync, bool is_history_cut) {
  const std::lock_guard lock(mutex_);
  state_.is_in_sync = is_in_sync;
  state_.is_history_cut = state_.is_history_cut || is_history_cut;
}

void CopyHealth::set_salvaged(bool is_salvaged) {
  const std::lock_guard lock(mutex_);
  state_.is_salvaged = is_salvaged;
}

bool CopyHealth::is_salvaged() const {
  const std::lock_guard lock(mutex_);
  return state_.is_salvaged;
}

CopyHealth::State CopyHealth::poll() {
  const std::lock_guard lock(mutex_);
  State state = state_;
  state.wants_rebuild = state.wants_rebuild && !is_in_doubt();
  state_.is_history_cut = false;
  return state;
}

void CopyHealth::set_obstacle(Obstacle obstacle) {
  const std::lock_guard lock(mutex_);
  obstacle_ = std::move(obstacle);
}

}  // namespace dkv
