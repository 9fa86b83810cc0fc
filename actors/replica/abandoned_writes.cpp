#include "actors/replica/abandoned_writes.hpp"

#include "actors/snapshot/chunk.hpp"
#include "topology/unnamed_epochs.hpp"

namespace dkv {

namespace {
// Each attempt may fill the disk for a moment.
constexpr Duration kSetAsideRetry = 10s;
}  // namespace

std::optional<Truth> AbandonedWrites::would_lose(const Range& range, Proof proof, Epoch epoch) const {
  const bool is_empty = range.head == range.after.value_or(Position{});
  if (is_empty || state_.is_volatile() || (is_kept_ && range == range_) || !state_.options.rules.set_aside)
    return Truth::no;
  // A partial copy has acknowledged nothing, and a repair keeps the files of a damaged one (D5).
  if (state_.snapshot.store_is_partial() || (!range.after && state_.copy.health().is_damaged()))
    return Truth::no;
  if (state_.is_foreign) return Truth::yes;
  if (proof == Proof::unnamed) return guess_loss(range, epoch);
  if (proof == Proof::given || !state_.options.rules.need_proof) return Truth::no;
  if (proof == Proof::missing) return Truth::yes;
  if (state_.shard().epoch < epoch) return std::nullopt;
  return range.head.epoch < state_.shard().cut ? Truth::yes : Truth::unknown;
}

std::optional<Truth> AbandonedWrites::guess_loss(const Range& range, Epoch epoch) const {
  const Epoch head = range.head.epoch;
  Truth is_other_register = Truth::no;
  if (range.after) {
    is_other_register = unnamed::has_begun_era(range.after->epoch, head);
  } else if (state_.options.rules.distrust_raised) {
    is_other_register = unnamed::is_overruled(head, epoch);
  }
  if (is_other_register == Truth::yes) return Truth::yes;
  const auto was_cut = unnamed::was_replica_cut(state_.shard(), head, epoch, state_.is_folder_registered());
  return was_cut ? std::optional(std::max(*was_cut, is_other_register)) : std::nullopt;
}

bool AbandonedWrites::begin(const Range& range, bool is_precaution, TimePoint now) {
  if (now < retry_at_) return false;
  if (!range.after && range.part == Part::all && store_->room() < store_->bytes()) {
    fail("the disk has no room for a second copy", now);
    return false;
  }
  step_ = Step::due;
  range_ = range;
  is_precaution_ = is_precaution;
  is_kept_ = false;
  is_first_ = true;
  has_more_records_ = !range.after;
  next_key_.clear();
  log_after_ = range.part != Part::foreign ? range.after.value_or(state_.copy.last()) : range.head;
  return true;
}

void AbandonedWrites::end_turn(TimePoint now, Effects& out) {
  if (step_ == Step::due && has_more_records_ && !disk_.is_pending()) send_records(now, out);
  if (step_ != Step::due || has_more_records_) return;
  step_ = Step::finishing;
  out.send(state_.log_address(), SetAsideWrites{is_first_, nullptr, log_after_, is_precaution_});
}

void AbandonedWrites::send_records(TimePoint now, Effects& out) {
  const auto chunk = read_record_chunk(state_.copy, next_key_, state_.options.snapshot_chunk_bytes, disk_);
  if (disk_.is_pending()) return;
  disk_ = {};
  if (!chunk) return fail(chunk.error().message, now);
  const auto records = decode_records(chunk->records);
  DKV_ASSERT(records.has_value());
  next_key_ = chunk->next_key;
  has_more_records_ = !next_key_.empty();
  if (records->empty()) return;
  FramePacker packer;
  for (const RecordView& record : *records) {
    if (range_.part == Part::all || state_.topology->owner_of(record.key) != state_.self.shard)
      packer.add({EventType::put, record.key, record.value, record.expires_ms, record.version});
  }
  step_ = Step::writing_records;
  // A frame without events would end the file. The log's answer still starts the next step.
  FrameBytes frame = packer.count() == 0 ? std::make_shared<const std::string>()
                                         : packer.finish(state_.self.shard, log_after_.epoch, log_after_, {});
  out.send(state_.log_address(), SetAsideWrites{std::exchange(is_first_, false), std::move(frame)});
}

void AbandonedWrites::handle(const WritesSetAside& message, TimePoint now) {
  if (message.error) return fail(message.error->message, now);
  problem_ = {};
  is_kept_ = step_ == Step::finishing;
  step_ = is_kept_ ? Step::idle : Step::due;
}

void AbandonedWrites::fail(const std::string& cause, TimePoint now) {
  step_ = Step::idle;
  retry_at_ = now + kSetAsideRetry;
  problem_ = {.what = "cannot set aside writes that the primary may lack: " + cause,
              .advice = {{"Free disk space, or stop the node and move this shard's folder to another disk"}}};
}

}  // namespace dkv
