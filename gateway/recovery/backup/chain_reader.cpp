#include "gateway/recovery/backup/chain_reader.hpp"

#include <algorithm>
#include <utility>

#include "messages/frame.hpp"
#include "messages/limits.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv::backup {

ChainReader::ChainReader(ChainSink& sink, ShardId shard, std::optional<ChainEnd> stored,
                         std::uint64_t chunk_bytes, const Rules& rules, std::string prefix)
    : sink_(sink),
      shard_(shard),
      chunk_bytes_(chunk_bytes),
      rules_(rules),
      prefix_(std::move(prefix)),
      guard_(stored && rules.same_history ? stored->state : 0),
      trusts_last_base_(stored.has_value()) {
  if (!stored) {
    start_base();
    return;
  }
  base_ = Base{stored->base_start, stored->log_end};
  last_base_start_ = stored->base_start;
  extend_log(stored->log_end);
}

void ChainReader::start_base() {
  reading_.emplace(UnfinishedBase{});
  if (!trusts_last_base_) return;
  if (auto earlier = sink_.open_last_base(shard_))
    reading_->stubs = std::make_unique<StubFiller>(std::move(earlier), rules_.stub_version);
}

void ChainReader::renew_base() {
  if (!reading_ && log_end() != base_->start) start_base();
}

ChainReader::Step ChainReader::restart() {
  epochs_.clear();
  base_.reset();
  start_base();
  return {.restarted = true};
}

void ChainReader::leave_history() {
  trusts_last_base_ = false;
  restart();
}

// ---- the stored log

void ChainReader::extend_log(Position last) {
  if (!epochs_.empty() && epochs_.back().epoch == last.epoch) {
    epochs_.back().last = last.seq;
    return;
  }
  if (epochs_.size() == kMaxLogEpochs) epochs_.erase(epochs_.begin());
  epochs_.push_back({last.epoch, epochs_.empty() ? last.seq : Seq{epochs_.back().last.value + 1}, last.seq});
}

bool ChainReader::has_passed(Position position) const {
  return !epochs_.empty() && (log_end().seq >= position.seq || log_end().epoch > position.epoch);
}

bool ChainReader::contains(Position position) const {
  return std::any_of(epochs_.begin(), epochs_.end(), [&](const EpochRange& range) {
    return range.epoch == position.epoch && range.first <= position.seq && position.seq <= range.last;
  });
}

// ---- queries

bool ChainReader::wants_chunk() const {
  if (!reading_ || waits_to_merge()) return false;
  if (!reading_->chunks) return true;
  return !reading_->next_key.empty() && (has_passed(reading_->chunks->last_chunk) || !rules_.log_has_chunks);
}

/// Skips user keys without the prefix. An empty key stands for the end.
std::string_view ChainReader::first_wanted_key(std::string_view from) const {
  if (from.empty() || from.starts_with(prefix_) || from >= kReservedPrefix) return from;
  return from < prefix_ ? std::min<std::string_view>(prefix_, kReservedPrefix) : kReservedPrefix;
}

Query ChainReader::next_query(std::uint64_t run, std::optional<Position> mark) {
  asked_stubs_upto_.reset();
  if (!wants_chunk() || (mark && base_)) return {run, FramesQuery{log_end(), mark && !has_passed(*mark)}};
  asked_stubs_upto_ = reading_->stubs && !reading_->needs_values ? last_base_start_ : Position{};
  return {run, ChunkQuery{reading_->next_key, chunk_bytes_, *asked_stubs_upto_}};
}

// ---- answers

Result<ChainReader::Step> ChainReader::on_answer(std::string_view answer) {
  if (asked_stubs_upto_) {
    const auto chunk = decode_chunk(answer);
    return chunk ? take_chunk(*chunk) : Step{.setback = chunk.error()};
  }
  const auto frames = decode_frames(answer);
  return frames ? take_frames(*frames) : Step{.setback = frames.error()};
}

Result<ChainReader::Step> ChainReader::take_chunk(const Chunk& chunk) {
  // Only a deposed primary has less than the stored log, or one that has lost committed events.
  if (!epochs_.empty() && chunk.at < log_end()) {
    if (chunk.at.epoch == log_end().epoch) return restart();
    return Step{.setback = Error{Errc::unavailable, "the node is no longer the shard's primary"}};
  }
  const auto records = decode_records(chunk.records);
  if (!records) return Step{.setback = records.error()};
  std::optional<std::string> whole = *asked_stubs_upto_ == Position{}
                                         ? std::string(chunk.records)
                                         : reading_->stubs->fill(*records, *asked_stubs_upto_);
  reading_->needs_values = !whole;
  if (!whole) return Step{};
  if (auto stored = store_chunk(chunk, std::move(*whole)); !stored) return stored.error();
  return review_base({.records = records->size()});
}

Result<void> ChainReader::store_chunk(const Chunk& chunk, std::string records) {
  if (epochs_.empty()) {
    if (auto begun = sink_.begin_chain(shard_, chunk.at); !begun) return begun;
    extend_log(chunk.at);
  }
  if (!reading_->chunks) {
    if (auto begun = sink_.begin_base(shard_, chunk.at); !begun) return begun;
    reading_->chunks = Base{chunk.at, chunk.at};
  }
  if (!rules_.from_first_chunk) reading_->chunks->start = chunk.at;
  reading_->chunks->last_chunk = chunk.at;
  reading_->next_key = first_wanted_key(chunk.next_key);
  return sink_.add_chunk(shard_, std::move(records));
}

Result<ChainReader::Step> ChainReader::take_frames(const Frames& answer) {
  is_behind_ = answer.frames.size() >= kMaxChangesBytes / 2;
  if (answer.reach != LogReach::found) return restart();
  if (answer.frames.empty()) return Step{};
  std::vector<Position> ends{log_end()};
  const auto take_end = [&](const FrameBounds& frame) -> Result<void> {
    if (frame.prev != ends.back()) return Error{Errc::corrupt, "the frames do not continue the stored log"};
    ends.push_back(frame.last);
    return {};
  };
  const auto checked = for_each_frame(answer.frames, shard_, decode_frame_bounds, take_end);
  if (!checked) return Step{.setback = checked.error()};
  if (auto added = sink_.add_frames(shard_, answer.frames, ends.back()); !added) return added.error();
  for (const Position end : ends) extend_log(end);
  return review_base({});
}

/// B5: a chunk counts only once the stored log contains its position. A forced promotion may have lost it.
Result<ChainReader::Step> ChainReader::review_base(Step step) {
  if (!reading_ || !reading_->chunks) return step;
  const Base chunks = *reading_->chunks;
  if (rules_.log_has_chunks) {
    if (!has_passed(chunks.last_chunk)) return step;
    if (!contains(chunks.last_chunk)) return restart();
  }
  if (!reading_->next_key.empty()) return step;
  reading_.reset();
  if (auto finished = sink_.finish_base(shard_); !finished) return finished.error();
  base_ = chunks;
  last_base_start_ = chunks.start;
  return step;
}

}  // namespace dkv::backup
