#include "actors/store/checkpoint/compactor.hpp"

#include <algorithm>
#include <utility>

#include "messages/text/size_text.hpp"

namespace dkv {

namespace {

// Steady overwrites keep up to three transactions' worth of pages free, and reuse them.
constexpr std::uint64_t kLeastUnusedWhileBusy = std::uint64_t{512} << 20;
constexpr std::uint64_t kLeastUnusedWhileIdle = std::uint64_t{16} << 20;
// A checkpoint that frees this part of the live bytes belongs to a mass delete. A compaction waits for its
// end, to avoid copying records that are about to go.
constexpr std::uint64_t kMassDeleteShare = 16;
// A new dictionary must save this part of the live bytes, and this much more.
constexpr std::uint64_t kRetrainingGainShare = 4;
constexpr std::uint64_t kLeastRetrainingGain = std::uint64_t{1} << 20;
constexpr Duration kMassDeletePause = 30s;
constexpr Duration kCompactionTurnPoll = 200ms;
constexpr Duration kFirstCompactionRetry = 10s;
constexpr Duration kLongestCompactionRetry = 1h;
// Checkpoints can follow each other without a pause. Each earns steps by its size, so that a compaction ends.
constexpr std::size_t kWrittenBytesPerStep = std::size_t{4} << 20;
constexpr std::size_t kMostOwedSteps = 32;

}  // namespace

Compactor::Compactor(Address member, StoreSpace& space, CompactorOptions options)
    : member_(member), space_(space), options_(std::move(options)) {}

Compactor::~Compactor() {
  if (!is_running_) return;
  space_.cancel_compaction();
  options_.node_is_compacting->store(false);
}

void Compactor::measure() {
  sizes_ = space_.measure();
  reviewed_bytes_ = sizes_.is_importing ? 0 : std::min(reviewed_bytes_, sizes_.live);
  if (!sizes_.compresses) has_poor_dictionary_ = false;
  options_.measures->live_bytes.set(sizes_.live);
  options_.measures->allocated_bytes.set(sizes_.allocated);
  options_.measures->compression_saved_bytes.set(sizes_.saved);
}

/// At least 60% is unused. Half would be too little: a few inserts split all packed pages in two.
bool Compactor::is_wasteful(std::uint64_t least_unused_bytes) const {
  if (has_poor_dictionary_) return !sizes_.is_importing;
  if (sizes_.holds_scarce_room) least_unused_bytes = std::min(least_unused_bytes, kLeastUnusedWhileIdle);
  return !sizes_.is_importing &&
         sizes_.allocated >= sizes_.live + std::max(sizes_.live + sizes_.live / 2, least_unused_bytes);
}

/// The log may hold more deletes, and recovery needs the disk first.
void Compactor::on_start(TimePoint now) {
  measure();
  is_idle_ = true;
  due_at_ = now + kMassDeletePause;
}

void Compactor::on_written(std::size_t bytes) {
  was_written_ = true;
  is_idle_ = false;
  owed_steps_ = std::min(kMostOwedSteps, owed_steps_ + bytes / kWrittenBytesPerStep);
}

void Compactor::review_writes(TimePoint now) {
  const std::uint64_t live_before = sizes_.live;
  measure();
  review_dictionary(now);
  if (is_requested_ || is_idle_) return;
  if (sizes_.live < live_before - live_before / kMassDeleteShare) {
    due_at_ = now + kMassDeletePause;
  } else if (due_at_ == kNever) {
    due_at_ = now;
  }
}

/// A dictionary knows only the first values of a snapshot or a bulk load. So whenever enough bytes are new,
/// this tests whether another one would be much better.
void Compactor::review_dictionary(TimePoint now) {
  const std::uint64_t least_gain = sizes_.live / kRetrainingGainShare + kLeastRetrainingGain;
  if (sizes_.is_importing || is_running_ || sizes_.live - reviewed_bytes_ < least_gain) return;
  reviewed_bytes_ = sizes_.live;
  has_poor_dictionary_ = sizes_.compresses && space_.estimate_compressed() + least_gain < sizes_.live;
  if (has_poor_dictionary_) due_at_ = now;
}

void Compactor::on_idle(TimePoint now) {
  is_idle_ = true;
  due_at_ = now;
  space_.release_memory();
}

void Compactor::on_request(TimePoint now) {
  is_requested_ = true;
  due_at_ = now;
}

void Compactor::estimate(Effects& out) {
  measure();
  out.send(member_, CompactionEnded{std::nullopt, sizes_.live, space_.estimate_compressed(), true,
                                    sizes_.live + sizes_.saved});
}

void Compactor::tick(TimePoint now, Effects& out) {
  if (std::exchange(was_written_, false)) review_writes(now);
  const std::size_t steps = 1 + std::exchange(owed_steps_, 0);
  if (!is_running_ && due_at_ <= now) return begin(now, out);
  for (std::size_t step = 0; is_running_ && step < steps; ++step) {
    const auto done = space_.continue_compaction();
    if (!done) return end(done.error(), now, out);
    if (*done) return end(std::nullopt, now, out);
  }
}

void Compactor::begin(TimePoint now, Effects& out) {
  due_at_ = kNever;
  if (has_poor_dictionary_) measure();  // compression may be off by now
  if (!is_requested_ && !is_wasteful(is_idle_ ? kLeastUnusedWhileIdle : kLeastUnusedWhileBusy)) return;
  if (!is_requested_ && now < retry_at_) {
    due_at_ = retry_at_;
    return;
  }
  if (options_.node_is_compacting->exchange(true)) {
    due_at_ = now + kCompactionTurnPoll;
    return;
  }
  is_running_ = true;
  runs_on_request_ = is_requested_;
  bytes_before_ = std::max(bytes_before_, sizes_.allocated);
  options_.measures->compacting.set(1);
  if (auto begun = space_.begin_compaction(); !begun) return end(begun.error(), now, out);
  out.log(LogLevel::info, "shard " + options_.shard_name + ": compacting a store of " +
                              format_size(sizes_.allocated) + ", of which about " + format_size(sizes_.live) +
                              " is live");
}

void Compactor::end(const std::optional<Error>& error, TimePoint now, Effects& out) {
  is_running_ = false;
  if (!error) has_poor_dictionary_ = false;
  options_.node_is_compacting->store(false);
  measure();
  ShardMeasures& measures = *options_.measures;
  measures.compacting.set(0);
  (error ? measures.compactions_failed : measures.compactions).add();
  const std::string shard = "shard " + options_.shard_name;
  if (error) {
    out.log(LogLevel::warning, shard + ": compaction failed: " + error->message);
    if (error->code == Errc::corrupt) out.send(member_, StoreDamaged{*error});
  } else {
    out.log(LogLevel::info, shard + ": compacted the store to " + format_size(sizes_.allocated));
  }
  retry_delay_ = error ? std::clamp(2 * retry_delay_, kFirstCompactionRetry, kLongestCompactionRetry) : 0s;
  retry_at_ = now + retry_delay_;
  // Without writes or errors nothing repeats a compaction, even if the estimate of live bytes is too low.
  if (error) due_at_ = retry_at_;
  // A request that came late has not seen its deletes compacted yet.
  if (is_requested_ && !runs_on_request_ && !error && is_wasteful(kLeastUnusedWhileIdle)) return;
  if (std::exchange(is_requested_, false))
    out.send(member_, CompactionEnded{error, bytes_before_, sizes_.allocated, false,
                                      sizes_.saved == 0 ? 0 : sizes_.live + sizes_.saved});
  bytes_before_ = 0;
}

}  // namespace dkv
