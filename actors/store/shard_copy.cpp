#include "actors/store/shard_copy.hpp"

#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "messages/limits.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// How soon a failed read of reserved records is repeated.
constexpr Duration kReloadInterval = 100ms;
// A frame's share of one event: lengths, types, numbers.
constexpr std::uint64_t kEventOverheadBytes = 16;
// Events whose memory is fetched together: it must still be in the cache when their turn comes.
constexpr std::size_t kEventsPrefetched = 64;
// A delete may free a large value, but only at a checkpoint. So it counts as a large write.
constexpr std::uint64_t kDeletedBytesGuess = std::uint64_t{1} << 20;

void note_damage(const std::optional<Error>& error, CopyHealth& health) {
  if (error && error->code == Errc::corrupt) health.note_damage(error->message);
}
}  // namespace

ShardCopy::ShardCopy(Address self, std::shared_ptr<Store> store, CopyOptions options)
    : checkpoint_actor_{self.node, Role::checkpoint, self.shard},
      store_(std::move(store)),
      options_(std::make_unique<CopyOptions>(std::move(options))),
      memtables_(std::make_unique<Memtables>(checkpoint_actor_, *options_)),
      checkpoints_(std::make_unique<Checkpoints>(checkpoint_actor_, *store_, *memtables_, *options_)),
      reserved_(std::make_unique<ReservedSummary>(*store_, options_->typed_slots)),
      prefetcher_(std::make_unique<Prefetcher>(*store_, *memtables_, *reserved_,
                                               DiskReads(self.node, options_->has_readers), measures())),
      records_(std::make_unique<CopyRecords>(*store_, *memtables_, *checkpoints_, *reserved_, *prefetcher_,
                                             *options_)),
      room_(std::make_unique<CopyRoom>(*store_, *memtables_, *checkpoints_, *options_)),
      throttle_(std::make_unique<WriteThrottle>(*memtables_, *checkpoints_, *room_, *options_)),
      last_(checkpoints_->applied()) {
  note_damage(reserved_->note_error(), health());
  load_transactions();
  load_leases();
  measure_store();
}

void ShardCopy::measure_store() {
  const std::uint64_t bytes = store_->shared_pages();
  prefetcher_->set_store_bytes(bytes);
  memtables_->limits().set_store_bytes(bytes);
}

void ShardCopy::reload() {
  memtables_->empty_ranges().clear();  // a snapshot's records bypass the memtables
  memtables_->type_notes().forget();
  load_summary();
  load_transactions();
  load_leases();
}

void ShardCopy::reload_unreadable(TimePoint now) {
  if (now < reloads_at_ || health().is_damaged()) return;
  reloads_at_ = now + kReloadInterval;
  if (!reserved_->knows_moves()) load_summary();
  if (!reserved_->transactions()) load_transactions();
  if (reserved_->leases().error()) load_leases();
}

void ShardCopy::load_summary() {
  reserved_->load(*store_);
  note_damage(reserved_->note_error(), health());
  measure_store();
}

void ShardCopy::load_transactions() {
  TransactionRecords records;
  const auto is_wanted = [](std::string_view key) { return key.starts_with(kTransactionPrefix); };
  const auto add = [&](const RecordView& record) {
    records.emplace(record.key, TransactionRecord{record.version, std::string(record.value)});
    return true;
  };
  const auto scanned =
      records_->scan(kTransactionPrefix, CopyRecords::Direction::up, add, is_wanted, is_wanted);
  reserved_->set_transactions(scanned ? Result<TransactionRecords>(std::move(records)) : scanned.error());
}

void ShardCopy::load_leases() {
  LeaseIndex index;
  const auto is_wanted = [](std::string_view key) { return key.starts_with(kLeasePrefix); };
  const auto add = [&](const RecordView& record) {
    index.apply({EventType::put, record.key, record.value, record.expires_ms}, record.version);
    return true;
  };
  const auto scanned = records_->scan(kLeasePrefix, CopyRecords::Direction::up, add, is_wanted, is_wanted);
  reserved_->set_leases(scanned ? std::move(index) : LeaseIndex(scanned.error()));
}

void ShardCopy::apply(const Event& event, const HashedKey& key, Position position) {
  if (position.seq <= checkpoints_->applied().seq) return;
  last_ = position;
  const std::uint64_t bytes = event.key.size() + event.value.size() + kEventOverheadBytes;
  const bool may_free_space = event.type == EventType::remove && !is_reserved(event.key);
  checkpoints_->add_event(bytes, may_free_space);
  room_->add_event(bytes);
  idle_.note_write(may_free_space ? kDeletedBytesGuess : bytes);
  reserved_->observe(event, position);
  memtables_->write(event, key, position);
  // At once, because other shards take their writes in the same turn.
  if (event.value.size() >= kTargetFrameBytes) throttle_->charge_overdraft();
}

void ShardCopy::apply(const FrameView& frame) {
  Seq seq = frame.prev.seq;
  for (std::span<const Event> left = frame.events; !left.empty();) {
    const auto events = left.first(std::min(left.size(), kEventsPrefetched));
    left = left.subspan(events.size());
    to_write_.clear();
    for (const Event& event : events) to_write_.emplace_back(event.key);
    memtables_->active().prefetch_writes(to_write_);
    for (std::size_t i = 0; i < events.size(); ++i) {
      ++seq.value;
      apply(events[i], to_write_[i], {frame.epoch, seq});
    }
  }
}

void ShardCopy::end_turn(Seq commit, TimePoint now, Effects& out, bool now_please) {
  store_->end_batch();
  prefetcher_->end_turn(out);
  if (checkpoints_->is_suspended()) return;
  checkpoints_->tick(now);
  const LeaseIndex& leases = reserved_->leases();
  measures().memory_bytes.set(memtables_->unwritten_bytes());
  measures().leases.set(leases.leases());
  measures().attached_keys.set(leases.markers());
  measures().lease_bytes.set(leases.bytes());
  reload_unreadable(now);
  room_->tick(now);
  tend_memory(now, out);
  tend_checkpoints(commit, now, checkpoints_->take_request() || now_please, out);
}

/// Releases memory when the cache is unused, or the copy's share has changed.
void ShardCopy::tend_memory(TimePoint now, Effects& out) {
  throttle_->charge_overdraft();
  idle_.note_reads(records_->take_reads());
  const bool is_unused = idle_.tick(now);
  const std::size_t before = std::exchange(memtable_share_, share().memtable.bytes());
  if (memtable_share_ != before || (is_unused && !memtables_->cache().tables().empty()))
    memtables_->release_memory(is_unused || memtable_share_ < before, out);
  is_cache_unused_ = is_unused || (is_cache_unused_ && idle_.is_due());
}

void ShardCopy::tend_checkpoints(Seq commit, TimePoint now, bool now_please, Effects& out) {
  const auto is_wanted = [&] {
    return now_please || idle_.is_due() || idle_.is_overdue(now) || room_->wants_checkpoint(now);
  };
  if (!checkpoints_->is_frozen() && (checkpoints_->is_due() || (checkpoints_->is_behind() && is_wanted()))) {
    idle_.note_freeze();
    checkpoints_->freeze(last_, now, out);
    room_->disk().on_freeze(checkpoints_->frozen_log_bytes(), now);
  }
  if (std::exchange(last_at_turn_end_, last_.seq) != last_.seq && checkpoints_->is_frozen())
    store_->note_writes(throttle_->answer_at() > now ? 1 : checkpoints_->fill());
  if (!checkpoints_->may_write(commit, now)) return;
  // F4: otherwise the deletes that make room would wait for the checkpoint that needs it. The next turn
  // freezes the merged memtable.
  const bool is_retry = checkpoints_->failures().retry_at != kNever;
  if (is_retry && room_->is_stuck() && checkpoints_->active().has_removals &&
      options_->disk_rules.deletes_first)
    return checkpoints_->unfreeze(out);
  checkpoints_->write(now, out);
}

bool ShardCopy::settle_if_idle(TimePoint now, Effects& out) {
  if (checkpoints_->is_suspended() || !idle_.is_due() || checkpoints_->is_behind()) return false;
  idle_.settle(now);
  memtables_->release_memory(is_cache_unused_, out);
  out.send(checkpoint_actor_, ShardIdle{});
  return true;
}

TimePoint ShardCopy::wake_at() const {
  const TimePoint retry_at = checkpoints_->failures().retry_at;
  const bool may_idle = !checkpoints_->is_writing() && !checkpoints_->is_suspended();
  return may_idle ? std::min(retry_at, idle_.wake_at()) : retry_at;
}

void ShardCopy::handle(const CheckpointWritten& message, Effects& out) {
  if (checkpoints_->is_suspended()) return;  // of what has been dropped since
  // A snapshot from before the checkpoint must not answer for what only the frozen memtable had.
  store_->end_batch();
  measure_store();
  checkpoints_->on_written(message.applied, out);
  room_->on_checkpoint();
}

void ShardCopy::handle(const CheckpointFailed& message, TimePoint now) {
  if (!checkpoints_->is_suspended()) checkpoints_->on_failed(message.error, now);
}

void ShardCopy::drop(Effects& out) {
  store_->end_batch();
  checkpoints_->suspend();
  memtables_->clear(out);
  reserved_->set_transactions(TransactionRecords{});
  reserved_->set_leases(LeaseIndex());
  reserved_->forget_history();
  throttle_->charge_overdraft();
}

void ShardCopy::restart(Position at) {
  store_->end_batch();
  checkpoints_->restart(at);
  last_ = at;
}

}  // namespace dkv
