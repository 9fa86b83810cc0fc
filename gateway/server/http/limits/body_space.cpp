#include "gateway/server/http/limits/body_space.hpp"

namespace dkv::http {

namespace {
/// Shorter than the wait that makes a gate contested, so that no transfer is ended while a spool is free.
constexpr std::chrono::milliseconds kSpoolRetryPause{500};
}  // namespace

bool BodySpace::should_spool() const {
  return !spool_ && gate_->is_stalled() && (!retry_at_ || std::chrono::steady_clock::now() >= *retry_at_);
}

bool BodySpace::move_to_spool(SpoolFolder& folder, std::size_t max_bytes,
                              std::initializer_list<std::string_view> pieces, SpoolFolder::IfFull if_full) {
  retry_at_ = std::chrono::steady_clock::now() + kSpoolRetryPause;
  auto file = folder.create(sender_, max_bytes, if_full);
  if (!file) return false;
  for (const std::string_view piece : pieces) {
    if (!file->append(piece)) return false;
  }
  spool_ = std::move(file);
  memory_.release();
  return true;
}

void BodySpace::move_to(Gate& other) {
  Reservation moved;
  if (gate_ == &other || !other.reserve(moved, sender_, memory_.amount())) return;
  memory_ = std::move(moved);
  gate_ = &other;
}

void BodySpace::revoke() {
  is_revoked_ = true;
  memory_.release();
  gate_->budget()->note_refusal();
}

}  // namespace dkv::http
