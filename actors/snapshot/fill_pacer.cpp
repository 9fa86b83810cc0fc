#include "actors/snapshot/fill_pacer.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "topology/topology.hpp"

namespace dkv {

namespace {
// Without a limit, a fill rests so many times as long as each piece took,
constexpr int kFillRestFactor = 7;
// but a piece and its rest take at most this long, because a slow piece has mostly waited for clients'
// writes.
constexpr Duration kMaxFillPeriod = 64ms;
// The fastest pieces show what the link can carry. A fill uses a quarter of that.
constexpr int kFillLinkRestFactor = 3;
// Healing takes a fill that is silent for twice as long for stuck.
constexpr Duration kMaxFillRest = 5s;
// The estimate of the link's speed ages by this factor with each piece, because the link may get slower.
constexpr double kFillLinkAging = 1.02;
// A shard counts as being written for so long after its position has changed.
constexpr Duration kFillWrittenFor = 250ms;
// The weight that earlier pieces keep in the measured speed.
constexpr double kFillSpeedMemory = 0.9;
// A piece that comes later than this belongs to another fill.
constexpr Duration kMaxFillGap = 1min;

using FillSeconds = std::chrono::duration<double>;
}  // namespace

void FillPacer::set_rate(std::optional<std::uint64_t> rate) {
  if (std::exchange(rate_, rate) == rate) return;
  measured_at_.reset();
  recent_items_ = recent_seconds_ = 0;
}

/// A new primary may have fewer events than the last one.
void FillPacer::on_pull(Seq source_head) {
  backlog_end_ = std::min(backlog_end_.value_or(source_head), source_head);
}

void FillPacer::on_piece(const Piece& piece, TimePoint now) {
  if (piece.bytes == 0) return;
  if (last_ && last_->source_head != piece.source_head) written_until_ = now + kFillWrittenFor;
  last_ = piece;
  const Duration rest = rest_after(piece, now);
  rested_at_ = now < written_until_ ? now + rest : now;

  const std::optional<TimePoint> before = std::exchange(measured_at_, now);
  if (!before || now - *before > kMaxFillGap) {
    recent_items_ = recent_seconds_ = 0;
    return;
  }
  recent_items_ = kFillSpeedMemory * recent_items_ + static_cast<double>(piece.items);
  recent_seconds_ = kFillSpeedMemory * recent_seconds_ + FillSeconds(now - *before).count();
}

Duration FillPacer::rest_after(const Piece& piece, TimePoint now) {
  const Duration took = now - piece.asked_at;
  const auto bytes = static_cast<double>(piece.bytes);
  const double seconds_per_byte = FillSeconds(took).count() / bytes;
  const double least =
      std::min(seconds_per_byte, kFillLinkAging * least_seconds_per_byte_.value_or(seconds_per_byte));
  least_seconds_per_byte_ = least;
  const auto on_link = std::chrono::round<Duration>(FillSeconds(least * bytes));
  return std::max(std::min(kFillRestFactor * took, kMaxFillPeriod - took),
                  std::min(kFillLinkRestFactor * on_link, kMaxFillRest));
}

TimePoint FillPacer::next_at() const {
  if (!rate_) return {};
  if (*rate_ == 0) return kNever;
  if (*rate_ == kAnyMoveRate || !last_) return rested_at_;
  const FillSeconds share(static_cast<double>(last_->bytes) / 1024 / static_cast<double>(*rate_));
  return last_->asked_at + std::chrono::round<Duration>(share);
}

std::uint64_t FillPacer::items_per_minute() const {
  return recent_seconds_ > 0 ? static_cast<std::uint64_t>(60 * recent_items_ / recent_seconds_) : 0;
}

}  // namespace dkv
