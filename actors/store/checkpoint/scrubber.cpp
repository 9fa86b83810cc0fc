#include "actors/store/checkpoint/scrubber.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dkv {

namespace {
// Recovery needs the disk first.
constexpr Duration kScrubStartDelay = 10s;
// A crash repeats at most this much of a pass.
constexpr Duration kScrubSaveInterval = 10s;
constexpr Duration kScrubRetry = 1s;
constexpr Duration kScrubTurnRetry = 50ms;
}  // namespace

Scrubber::Scrubber(Address member, Store& store, ScrubOptions options,
                   std::shared_ptr<ShardMeasures> measures)
    : member_(member), store_(store), options_(std::move(options)), measures_(std::move(measures)) {}

Scrubber::~Scrubber() {
  if (has_unsaved_progress_) store_.save_scrub_progress(progress_);
}

std::uint64_t Scrubber::unix_ms(TimePoint now) const {
  return in_ms(now.time_since_epoch() + options_.unix_time_at_zero);
}

void Scrubber::on_start(TimePoint now) {
  progress_ = store_.load_scrub_progress();
  // The clock was wrong then or is wrong now, so the time of the last pass is unknown.
  if (progress_.completed_ms > unix_ms(now)) progress_.completed_ms = 0;
  measures_->scrubbed_ms.set(progress_.completed_ms);
  saved_at_ = now;
  if (options_.interval == Duration{}) return;
  due_at_ = now + std::min(kScrubStartDelay, options_.interval);
  if (progress_.completed_ms == 0 || !progress_.resume_at.empty()) return;
  const std::chrono::milliseconds age(unix_ms(now) - progress_.completed_ms);
  due_at_ = std::max(due_at_, now + options_.interval - age);
}

void Scrubber::on_request(std::uint64_t token) {
  request_ = Request{token, {}};
  due_at_ = {};
}

/// Adds `bytes` to what the node's scrubs have read, and returns when that is paid for. Requires the turn.
TimePoint Scrubber::reserve_step(TimePoint now, std::uint64_t bytes) const {
  const std::chrono::duration<double> seconds(static_cast<double>(bytes) /
                                              static_cast<double>(options_.bytes_per_second));
  TimePoint& next = options_.turns->next_step_at;
  next = std::max(next, now) + std::chrono::duration_cast<Duration>(seconds);
  return next;
}

void Scrubber::tick(TimePoint now, Effects& out) {
  if (now < due_at_) return;
  // Waiting for the lock would delay this shard's checkpoints.
  const std::unique_lock turn(options_.turns->step, std::try_to_lock);
  if (!turn) {
    due_at_ = now + kScrubTurnRetry;
    return;
  }
  std::string& resume_at = request_ ? request_->resume_at : progress_.resume_at;
  auto step = store_.scrub(resume_at, request_ ? Store::ScrubReads::cached : Store::ScrubReads::direct);
  if (!step && step.error().code != Errc::corrupt) {
    due_at_ = now + kScrubRetry;
    return;
  }
  if (!step) {
    request_.reset();
    due_at_ = kNever;
    return out.send(member_, StoreDamaged{step.error()});
  }
  measures_->scrub_bytes.add(step->bytes);
  resume_at = std::move(step->resume_at);
  due_at_ = request_ ? now : reserve_step(now, step->bytes);
  if (resume_at.empty()) return complete(now, out);
  if (request_) return;
  has_unsaved_progress_ = true;
  if (now - saved_at_ >= kScrubSaveInterval) save(now);
}

void Scrubber::complete(TimePoint now, Effects& out) {
  if (request_) out.send(member_, StoreScrubbed{request_->token});
  request_.reset();
  progress_ = {unix_ms(now), {}};
  measures_->scrubbed_ms.set(progress_.completed_ms);
  save(now);
  due_at_ = options_.interval == Duration{} ? kNever : std::max(due_at_, now + options_.interval);
}

void Scrubber::save(TimePoint now) {
  store_.save_scrub_progress(progress_);
  has_unsaved_progress_ = false;
  saved_at_ = now;
}

}  // namespace dkv
