#include "actors/store/shard_copy.hpp"

#include <algorithm>

#include "actors/store/usage_estimate.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/reserved/values.hpp"
#include "messages/value_buffers.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace {
constexpr Duration kCheckpointRetry = 1s;
// Damage rarely goes away, and each attempt may write much before it fails.
constexpr Duration kDamagedCheckpointRetry = 1h;
// How soon a log has been trimmed, and a failed read of reserved records is repeated.
constexpr Duration kLookInterval = 100ms;
// Of the room beside a frozen memtable: up to this share, writers may take as much as time has passed.
constexpr double kInStep = 3.0 / 4;
// A frame's share of one event: lengths, types, numbers.
constexpr std::uint64_t kEventOverheadBytes = 16;
// Events whose memory is fetched together: it must still be in the cache when their turn comes.
constexpr std::size_t kEventsPrefetched = 64;
// Only a checkpoint drops expired outcomes, so this many horizons start one. They take a minute.
constexpr std::uint64_t kMaxHorizons = 60;
// A delete may free a large value, but only at a checkpoint. So it counts as a large write.
constexpr std::uint64_t kDeletedBytesGuess = std::uint64_t{1} << 20;
// Outcomes of 30,000 writes in flight. Spilling them all takes about 10 ms.
constexpr std::size_t kMaxHeldOutcomeBytes = std::size_t{4} << 20;
}  // namespace

ShardCopy::ShardCopy(Address self, std::shared_ptr<Store> store, CopyOptions options)
    : checkpoint_{self.node, Role::checkpoint, self.shard},
      store_(std::move(store)),
      options_(options),
      spare_(new_spare()),
      active_(std::make_unique<Memtable>(spare_)),
      held_(std::min(kMaxHeldOutcomeBytes, freeze_bytes() / 2)),
      prefetcher_(*store_, DiskReads(self.node, options.has_readers), measures()),
      store_applied_(store_->applied()),
      store_reached_(store_->reached()),
      last_(store_applied_),
      reserved_(*store_, options.has_types) {
  if (const auto& error = reserved_.note_error()) noted(*error);
  load_transactions();
  load_leases();
  grow();
}

const Error& ShardCopy::noted(const Error& error) const {
  if (error.code == Errc::corrupt) health().note_damage(error.message);
  return error;
}

/// With ten million keys a checkpoint of 128 MiB writes 2 GiB of pages. So a memtable grows until it is
/// larger than the pages that its checkpoint may write.
void ShardCopy::grow() {
  const std::uint64_t pages = store_->shared_pages();
  prefetcher_.set_store_bytes(pages);
  shared_page_bytes_ = pages;
  const std::uint64_t wanted = 1 + pages / std::max<std::size_t>(1, options_.freeze_bytes);
  growth_ = std::clamp<std::uint64_t>(wanted, 1, options_.most_growth);
}

void ShardCopy::read_note() {
  load_summary();
  load_transactions();
  load_leases();
}

void ShardCopy::load_summary() {
  reserved_.load(*store_);
  if (const auto& error = reserved_.note_error()) noted(*error);
  grow();
}

void ShardCopy::load_transactions() {
  TransactionRecords records;
  const auto is_wanted = [](std::string_view key) { return key.starts_with(kTransactionPrefix); };
  const auto add = [&](const RecordView& record) {
    records.emplace(record.key, TransactionRecord{record.version, std::string(record.value)});
    return true;
  };
  const auto scanned = scan(kTransactionPrefix, Direction::up, add, is_wanted, is_wanted);
  reserved_.set_transactions(scanned ? Result<TransactionRecords>(std::move(records))
                                     : noted(scanned.error()));
}

void ShardCopy::load_leases() {
  LeaseIndex index;
  const auto is_wanted = [](std::string_view key) { return key.starts_with(kLeasePrefix); };
  const auto add = [&](const RecordView& record) {
    index.apply({EventType::put, record.key, record.value, record.expires_ms}, record.version);
    return true;
  };
  const auto scanned = scan(kLeasePrefix, Direction::up, add, is_wanted, is_wanted);
  reserved_.set_leases(scanned ? std::move(index) : LeaseIndex(noted(scanned.error())));
}

/// During a checkpoint writers may take all of max_bytes() before the cache can make room.
std::size_t ShardCopy::cache_limit() const {
  const std::size_t all = max_bytes() + freeze_bytes();
  return all - std::min(all, frozen_ ? max_bytes() : unwritten_bytes());
}

Result<std::optional<StoredRecord>> ShardCopy::get(std::string_view key, std::size_t most_bytes) {
  idle_.note_read();
  const HashedKey hashed(key);
  const Record* record = memtables().find(hashed);
  if (record == nullptr) {
    auto stored = store_->get(key, most_bytes);
    if (!stored) {
      noted(stored.error());
    } else if (*stored && !dropped_) {
      cache_.add(hashed, **stored, cache_limit(), spare_);
    }
    return stored;
  }
  if (record->removed) return std::optional<StoredRecord>{};
  const std::size_t size = record->value.size();
  return std::optional(StoredRecord{record->version, size,
                                    size <= most_bytes ? copy_value(record->value) : std::string(),
                                    record->expires_ms});
}

Result<std::optional<TypedRecord>> ShardCopy::get_typed(std::string_view key, std::size_t most_bytes) {
  auto found = get(key, most_bytes);
  if (!found) return found.error();
  if (!*found) return std::optional<TypedRecord>{};
  auto type = type_of(key, (*found)->version);
  if (!type) return type.error();
  return std::optional(TypedRecord{std::move(**found), std::move(*type)});
}

Result<std::optional<StoredRecord>> ShardCopy::get_outcome(std::string_view key) {
  const HeldOutcomes::Held* held = held_.find(key);
  if (held == nullptr) return get(key);
  return std::optional(StoredRecord::of({key, held->version, held->value, held->expires_ms}, SIZE_MAX));
}

void ShardCopy::expose_outcomes() {
  if (options_.exports_outcomes) held_.spill(*active_);
}

Result<ShardCopy::Presence> ShardCopy::look_up(std::string_view key, Store::Check check) {
  if (const Record* record = memtables().find(HashedKey(key))) {
    return Presence{record->removed ? std::nullopt : std::optional(record->version), record->version.seq,
                    record->expires_ms};
  }
  const auto stored = store_->head_of(key, check);
  if (!stored) return noted(stored.error());
  if (!*stored) return Presence{};
  return Presence{(*stored)->version, {}, (*stored)->expires_ms};
}

Result<std::shared_ptr<const std::string>> ShardCopy::type_of(std::string_view key, Position version) {
  if (!has_types()) return std::shared_ptr<const std::string>();
  auto found = get(type_key(slot_of(key).value, key));
  if (!found) return found.error();
  if (!*found || !is_type_of((*found)->version, version)) return std::shared_ptr<const std::string>();
  return std::make_shared<const std::string>(std::move((*found)->value));
}

// flatten: the value would be moved by a call at each step.
[[gnu::flatten]] OperationResult ShardCopy::read(const Operation& operation, std::size_t& room, TimePoint now,
                                                 bool* expired) {
  if (operation.code != OpCode::get)
    return OperationResult::failed(Errc::bad_request,
                                   "a replica serves only reads; send writes to the primary");
  auto found = get(operation.key, room);
  if (!found) return OperationResult::failed(found.error().code, found.error().message);
  if (!found->has_value()) {
    OperationResult miss = OperationResult::failed(Errc::not_found, "no such key");
    if (const Record* removed = memtables().find_unwritten(HashedKey(operation.key)))
      miss.version = removed->version;
    return miss;
  }
  if (expired != nullptr && clock().is_over((*found)->expires_ms, now)) {
    *expired = true;
    return {};
  }
  if ((*found)->size > room) return too_large_for_one_reply();
  room -= (*found)->size;
  OperationResult result;
  result.version = (*found)->version;
  result.value = std::move((*found)->value);
  result.ttl_ms = clock().ttl_ms((*found)->expires_ms, now);
  report_lease(operation, leases().lease_of(operation.key, result.version), result);
  if (operation.tells_type) {
    auto type = type_of(operation.key, result.version);
    if (!type) return OperationResult::failed(type.error().code, type.error().message);
    result.content_type = std::move(*type);
  }
  return result;
}

void ShardCopy::apply(const Event& event, Position position) {
  if (position.seq <= store_applied_.seq) return;
  last_ = position;
  const std::uint64_t bytes = event.key.size() + event.value.size() + kEventOverheadBytes;
  log_bytes_ += bytes;
  if (disk_.add_event(bytes)) disk_.raise_claim(store_growth() + bytes);
  const bool may_free_space = event.type == EventType::remove && !is_reserved(event.key);
  has_removals_ = has_removals_ || may_free_space;
  idle_.note_write(may_free_space ? kDeletedBytesGuess : bytes);
  reserved_.observe(event, position);
  switch (event.type) {
    case EventType::put: {
      const Position version = event.is_of_move() ? event.version : position;
      if (is_outcome_key(event.key)) return put_outcome(event, version);
      expiries_.add(active_->set(event.key, {version, false, event.value, event.expires_ms}),
                    event.expires_ms);
      // At once, because other shards take their writes in the same turn.
      if (event.value.size() >= kTargetFrameBytes) charge_overdraft();
      break;
    }
    case EventType::remove:
      if (is_reserved(event.key)) return remove_reserved(event, position);
      active_->set(event.key, {position, true, {}});
      break;
    case EventType::epoch_start:
      break;
  }
}

void ShardCopy::put_outcome(const Event& event, Position version) {
  const Record record{version, false, event.value, event.expires_ms};
  if (!event.is_of_move() && held_.add(event.key, record)) return;
  held_.erase(event.key);
  active_->set_outcome(event.key, record);
}

void ShardCopy::remove_reserved(const Event& event, Position position) {
  if (const auto horizon = horizon_in(event)) return active_->outcomes().add_horizon(*horizon);
  if (auto release = release_in(event)) {
    if (!options_.exact_release) release->first = 0;
    return held_.release(*release, *active_);
  }
  if (is_outcome_key(event.key)) held_.erase(event.key);
  active_->set(event.key, {position, true, {}});
}

void ShardCopy::apply(const FrameView& frame) {
  Seq seq = frame.prev.seq;
  for (std::span<const Event> left = frame.events; !left.empty();) {
    const auto events = left.first(std::min(left.size(), kEventsPrefetched));
    left = left.subspan(events.size());
    to_write_.clear();
    for (const Event& event : events) to_write_.emplace_back(event.key);
    active_->prefetch_writes(to_write_);
    for (const Event& event : events) {
      ++seq.value;
      apply(event, {frame.epoch, seq});
    }
  }
}

namespace {
/// Goes through two memtables as one: of a key that both have, `newer`'s record.
class Overlay {
 public:
  Overlay(Memtable::Cursor newer, Memtable::Cursor older, bool is_up)
      : newer_(std::move(newer)), older_(std::move(older)), is_up_(is_up) {
    choose();
  }
  bool at_end() const { return at_ == nullptr; }
  std::string_view key() const { return at_->key(); }
  const Record& record() const { return at_->record(); }
  void next() {
    if (both_) older_.next();
    at_->next();
    choose();
  }
  /// Its key comes earlier than this one.
  bool is_before(std::string_view key) const {
    return !at_end() && this->key() != key && (this->key() < key) == is_up_;
  }

 private:
  void choose() {
    at_ = newer_.at_end() ? nullptr : &newer_;
    both_ = false;
    if (older_.at_end()) return;
    both_ = at_ != nullptr && newer_.key() == older_.key();
    if (at_ == nullptr || (!both_ && (older_.key() < newer_.key()) == is_up_)) at_ = &older_;
  }

  Memtable::Cursor newer_;
  Memtable::Cursor older_;
  bool is_up_;
  Memtable::Cursor* at_ = nullptr;
  bool both_ = false;
};
}  // namespace

Result<void> ShardCopy::scan(std::string_view from, const Visitor& visit, DiskWait* wait) {
  return scan(
      from, Direction::up, visit, [](std::string_view) { return true; }, {}, wait);
}

Result<void> ShardCopy::scan(std::string_view from, Direction direction, const Visitor& visit,
                             const Passer& pass, const Passer& wants, DiskWait* wait) {
  const bool is_up = direction == Direction::up;
  Overlay above(is_up ? active_->seek(from) : active_->seek_down(from),
                !frozen_ ? Memtable::Cursor{}
                : is_up  ? frozen_->seek(from)
                         : frozen_->seek_down(from),
                is_up);
  bool wanted = true;
  const auto visit_above = [&] {
    const Record& record = above.record();
    wanted = record.removed || (wants && !wants(above.key()))
                 ? pass(above.key())
                 : visit({above.key(), record.version, record.value, record.expires_ms});
    above.next();
  };
  const auto choose = [&](std::string_view key) {
    while (wanted && above.is_before(key)) visit_above();
    if (!wanted) return Store::Step::stop;
    if (!above.at_end() && above.key() == key) {
      visit_above();
    } else if (!wants || wants(key)) {
      return Store::Step::show;
    } else {
      wanted = pass(key);
    }
    return wanted ? Store::Step::skip : Store::Step::stop;
  };
  const auto visit_stored = [&](const RecordView& record) { return wanted = visit(record); };
  Uncached missing;
  const auto scanned = store_->scan_cached(from, is_up, choose, visit_stored,
                                           prefetcher_.disk().may_wait(wait) ? &missing : nullptr);
  if (!scanned) return noted(scanned.error());
  if (wait != nullptr && prefetcher_.await(std::move(missing), *wait)) return {};
  while (wanted && !above.at_end()) visit_above();
  return {};
}

Result<void> ShardCopy::scan_expiries(const Expiry& after, const Store::ExpiryVisitor& visit,
                                      DiskWait& wait) {
  Uncached missing;
  const auto scanned =
      store_->scan_expiries(after, visit, prefetcher_.disk().may_wait(&wait) ? &missing : nullptr);
  if (!scanned) return noted(scanned.error());
  prefetcher_.await(std::move(missing), wait);
  return {};
}

ShardUsage ShardCopy::usage(const SlotMap& slots, ShardId shard) {
  Uncached missing;
  DiskWait unawaited;
  ShardUsage estimate = dropped_
                            ? ShardUsage{}
                            : estimate_usage(*active_, frozen_.get(), *store_, slots, shard,
                                             prefetcher_.disk().may_wait(&unawaited) ? &missing : nullptr);
  if (!missing.empty()) prefetcher_.disk().request(std::move(missing), unawaited);
  store_->end_batch();
  estimate.backed_up_ms = measures().backed_up_ms.value();
  return estimate;
}

std::size_t ShardCopy::unwritten_bytes() const {
  return active_bytes() + held_.bytes() + (frozen_ ? frozen_->bytes() + expiries_.frozen_bytes() : 0);
}

bool ShardCopy::full() const {
  // F4: only deletes can end this state, so they get memory of their own.
  if (is_stuck_for_room()) return unwritten_bytes() / 2 >= max_bytes() + kMaxRequestBytes;
  // A checkpoint that takes long must not let overwrites, which take no memory, make recovery long.
  if (frozen_ && log_bytes_ >= options_.freeze_log_bytes) return true;
  return unwritten_bytes() >= max_bytes();
}

/// 0 when a memtable has just been frozen, 1 when full().
double ShardCopy::room_taken() const {
  const std::size_t frozen = frozen_->bytes();
  const std::size_t room = max_bytes() > frozen ? max_bytes() - frozen : 1;
  return std::min(1.0,
                  std::max(static_cast<double>(active_->bytes()) / static_cast<double>(room),
                           static_cast<double>(log_bytes_) / static_cast<double>(options_.freeze_log_bytes)));
}

/// Past kInStep each half of what is left is to last for twice as long as the half before it: 7/8 of the room
/// when the checkpoint should be through, 15/16 after half as long again, 31/32 after two and a half times as
/// long. How long it takes is a guess.
TimePoint ShardCopy::answer_at() const {
  if (awaits_memory()) return kNever;
  if (!frozen_ || frozen_at_ == kNever) return {};
  const double taken = room_taken();
  if (taken >= 1) return kNever;
  const double late = std::max(0.0, taken - kInStep) * (1 - kInStep) / (1 - taken);
  const auto expected = checkpoint_per_byte_ * static_cast<double>(frozen_->bytes());
  return frozen_at_ + std::chrono::duration_cast<Duration>(expected * (std::min(taken, kInStep) + late));
}

void ShardCopy::drop(Effects& out) {
  store_->end_batch();
  frozen_at_ = kNever;
  dropped_ = true;
  failures_for_room_ = 0;
  writing_ = false;
  retry_at_ = kNever;
  log_bytes_ = 0;
  if (frozen_) out.send(checkpoint_, DiscardMemtable{std::exchange(frozen_, nullptr)});
  cache_.clear(out);
  out.send(checkpoint_, DiscardMemtable{std::exchange(active_, std::make_unique<Memtable>(spare_))});
  held_.clear();
  reserved_.set_transactions(TransactionRecords{});
  reserved_.set_leases(LeaseIndex());
  charge_overdraft();
  expiries_ = ExpiryIndex(clock());
}

void ShardCopy::restart(Position at) {
  store_->end_batch();
  dropped_ = false;
  store_applied_ = store_reached_ = last_ = at;
  failure_.message.clear();
}

void ShardCopy::end_turn(Seq commit, TimePoint now, Effects& out, bool now_please) {
  store_->end_batch();
  prefetcher_.end_turn(out);
  if (dropped_) return;
  if (!frozen_ && frozen_at_ != kNever) {  // its checkpoint has come through in this turn
    checkpoint_per_byte_ = (now - frozen_at_) / std::max(1.0, static_cast<double>(cache_.bytes()));
    frozen_at_ = kNever;
    log_is_trimmed_at_ = now + kLookInterval;
    // Large values have taken it past the copy's share, so it cannot stay as a cache.
    if (cache_.bytes() > share().unwritten.bytes()) cache_.clear(out);
  }
  measures().memory_bytes.set(unwritten_bytes());
  measures().leases.set(leases().leases());
  measures().attached_keys.set(leases().markers());
  measures().lease_bytes.set(leases().bytes());
  if (now >= reloads_at_ && !health().is_damaged()) {
    reloads_at_ = now + kLookInterval;
    if (!knows_moves()) load_summary();
    if (!transactions()) load_transactions();
    if (leases().error()) load_leases();
  }
  look_for_room(now);
  if (store_applied_.seq < std::exchange(requested_upto_, {})) now_please = true;
  // Deletes free a volatile store's memory only at a checkpoint, which is cheap.
  const bool may_refuse = std::min(room_, replica_room_) < 2 * kMaxRequestBytes;
  if (options_.is_volatile && has_removals_ && may_refuse && !has_just_checkpointed_) now_please = true;
  tend_memory(now, out);
  const bool time_to_freeze =
      active_bytes() >= freeze_bytes() || log_bytes_ >= options_.freeze_log_bytes ||
      active_->outcomes().horizons >= kMaxHorizons ||
      ((now_please || idle_.is_due() || idle_.is_overdue(now) || needs_checkpoint_for_room(now)) &&
       last_ > store_applied_);
  if (!frozen_ && time_to_freeze) {
    // What has been read may have taken the room that two memtables need now.
    if (cache_.bytes() > freeze_bytes() / 4 * 5) cache_.clear(out);
    idle_.note_freeze();
    has_removals_ = false;
    if (options_.checkpoints_outcomes) held_.spill(*active_);
    active_->seal();
    frozen_ = std::move(active_);
    frozen_last_ = last_;
    frozen_at_ = now;
    active_ = std::make_unique<Memtable>(spare_);
    expiries_.freeze();
    disk_.on_freeze(log_bytes_, now);
    frozen_log_bytes_ = std::exchange(log_bytes_, 0);
    retry_at_ = kNever;
  }
  if (frozen_ && !writing_ && commit >= frozen_last_.seq && (retry_at_ == kNever || now >= retry_at_)) {
    if (retry_at_ != kNever && is_stuck_for_room() && has_removals_ && disk_.rules().deletes_first)
      return merge_memtables(out);
    writing_ = true;
    if (retry_at_ != kNever) frozen_at_ = now;
    retry_at_ = kNever;
    out.send(checkpoint_, WriteCheckpoint{frozen_, frozen_last_});
  }
}

void ShardCopy::handle(const CheckpointWritten& message, Effects& out) {
  if (dropped_) return;  // of what has been forgotten since
  measures().checkpoints.add();
  writing_ = false;
  failure_ = {Errc::ok, {}};
  failures_ = 0;
  failures_for_room_ = 0;
  disk_.on_checkpoint();
  store_applied_ = message.applied;
  // A snapshot from before the checkpoint must not answer for what only the frozen memtable had.
  store_->end_batch();
  grow();
  expiries_.on_checkpoint(frozen_ ? frozen_->outcomes().first_ms : UINT64_MAX);
  cache_.replace(std::move(frozen_), out);
}

void ShardCopy::handle(const CheckpointFailed& message, TimePoint now) {
  if (dropped_) return;
  measures().checkpoints_failed.add();
  writing_ = false;
  failure_ = noted(message.error);
  failures_for_room_ = failure_.code == Errc::disk_full ? failures_for_room_ + 1 : 0;
  const bool is_damaged = failure_.code == Errc::corrupt;
  failures_ = failure_.code == Errc::disk_full || is_damaged ? 0
              : failure_.code == Errc::unavailable           ? kMostFailures
                                                             : failures_ + 1;
  frozen_at_ = kNever;
  retry_at_ = now + (is_damaged ? kDamagedCheckpointRetry : kCheckpointRetry);
}

}  // namespace dkv
