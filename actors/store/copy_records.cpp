#include "actors/store/copy_records.hpp"

#include "actors/store/usage_estimate.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/reserved/values.hpp"
#include "messages/value_buffers.hpp"

namespace dkv {

[[gnu::noinline]] const Error& CopyRecords::noted(const Error& error) const {
  if (error.code == Errc::corrupt) options_.health->note_damage(error.message);
  return error;
}

template <class Hit, class Miss, class Fail>
auto CopyRecords::find(std::string_view key, std::size_t most_bytes, const Hit& hit, const Miss& miss,
                       const Fail& fail) {
  ++reads_;
  if (const Record* record = memtables_.find(key)) {
    if (record->removed) return miss();
    return hit(
        {record->version, record->expires_ms, record->value.size()},
        [&] { return copy_value(record->value); }, record);
  }
  auto stored = store_.get(key, most_bytes);
  if (!stored) return fail(noted(stored.error()));
  if (!*stored) return miss();
  StoredRecord& record = **stored;
  if (!checkpoints_.is_suspended()) memtables_.add_stored(key, record);
  return hit(
      {record.version, record.expires_ms, record.size}, [&] { return std::move(record.value); }, nullptr);
}

Result<std::optional<StoredRecord>> CopyRecords::get(std::string_view key, std::size_t most_bytes) {
  using Found = Result<std::optional<StoredRecord>>;
  const auto hit = [&](RecordHead head, const auto& take_value, const Record*) -> Found {
    std::string value = head.size <= most_bytes ? take_value() : std::string();
    fetched_bytes_ += value.size();
    return std::optional(StoredRecord{head.version, head.size, std::move(value), head.expires_ms});
  };
  const auto miss = []() -> Found { return std::optional<StoredRecord>{}; };
  return find(key, most_bytes, hit, miss, [](const Error& error) -> Found { return error; });
}

Result<std::optional<TypedRecord>> CopyRecords::get_typed(std::string_view key, std::size_t most_bytes) {
  auto found = get(key, most_bytes);
  if (!found) return found.error();
  if (!*found) return std::optional<TypedRecord>{};
  auto type =
      type_of(key, (*found)->version, reserved_.typed_slots().empty() ? nullptr : memtables_.find(key));
  if (!type) return type.error();
  return std::optional(TypedRecord{std::move(**found), std::move(*type)});
}

Result<std::optional<StoredRecord>> CopyRecords::get_outcome(std::string_view key) {
  const HeldOutcomes::Held* held = memtables_.held_outcomes().find(key);
  if (held == nullptr) return get(key);
  return std::optional(StoredRecord::of({key, held->version, held->value, held->expires_ms}, SIZE_MAX));
}

[[gnu::noinline]] Result<CopyRecords::Presence> CopyRecords::look_up(std::string_view key,
                                                                     Store::Check check) {
  if (const Record* record = memtables_.find(key)) {
    return Presence{record->removed ? std::nullopt : std::optional(record->version), record->version.seq,
                    record->expires_ms, record->value.size()};
  }
  constexpr std::size_t kLargeValueBytes = 4096;  // a smaller one is verified at every lookup
  const std::uint64_t checked_before = checked_bytes();
  const auto stored = store_.head_of(key, check);
  if (!stored) return noted(stored.error());
  if (!*stored) return Presence{};
  if (const std::size_t size = (*stored)->size;
      size >= kLargeValueBytes && checked_bytes() - checked_before >= size)
    once_verified_bytes_ += size;
  return Presence{(*stored)->version, {}, (*stored)->expires_ms, (*stored)->size};
}

Result<std::shared_ptr<const std::string>> CopyRecords::type_of(std::string_view key, Position version) {
  if (!reserved_.typed_slots().covers(key)) return std::shared_ptr<const std::string>();
  auto found = get(type_key(slot_of(key).value, key));
  if (!found) return found.error();
  if (!*found || !is_type_of((*found)->version, version)) return std::shared_ptr<const std::string>();
  return std::make_shared<const std::string>(std::move((*found)->value));
}

[[gnu::noinline]] Result<TypeNotes::Type> CopyRecords::type_of(std::string_view key, Position version,
                                                               const Record* record) {
  if (record == nullptr) return type_of(key, version);
  if (const TypeNotes::Type* noted = memtables_.noted_type(*record)) return *noted;
  auto type = type_of(key, version);
  if (type) Memtable::Entry::of(*record).set_type_note(memtables_.type_notes().note_of(*type));
  return type;
}

namespace {
void add_type(Result<std::shared_ptr<const std::string>> type, OperationResult& result) {
  if (type) {
    result.content_type = std::move(*type);
  } else {
    result = OperationResult::failed(type.error().code, type.error().message);
  }
}
}  // namespace

// flatten: moving a value takes several calls otherwise.
[[gnu::flatten]] OperationResult CopyRecords::read(const Operation& operation, std::size_t& room,
                                                   TimePoint now, bool* expired) {
  if (operation.code != OpCode::get)
    return OperationResult::failed(Errc::bad_request,
                                   "a replica serves only reads; send writes to the primary");
  const auto miss = [&] {
    OperationResult result = OperationResult::failed(Errc::not_found, "no such key");
    if (const Record* removed = memtables_.find_unwritten(HashedKey(operation.key)))
      result.version = removed->version;
    return result;
  };
  const auto fail = [](const Error& error) { return OperationResult::failed(error.code, error.message); };
  const auto hit = [&](RecordHead head, const auto& take_value, const Record* record) {
    OperationResult result;
    const bool is_omitted = head.size > operation.max_value_bytes;
    // The store has judged an omitted value's header only by Check::header.
    if (is_omitted) {
      if (const auto checked = look_up(operation.key, Store::Check::record); !checked)
        result = fail(checked.error());
    }
    if (result.code != Errc::ok) return result;
    if (expired != nullptr && options_.clock->is_over(head.expires_ms, now)) {
      *expired = true;
    } else if (head.size > room && !is_omitted) {
      result = too_large_for_one_reply();
    } else {
      result.version = head.version;
      if (is_omitted) {
        result.omitted_bytes = static_cast<std::uint32_t>(head.size);
      } else {
        room -= head.size;
        work_ += head.size;
        result.value = take_value();
      }
      result.ttl_ms = options_.clock->ttl_ms(head.expires_ms, now);
      report_lease(operation, reserved_.leases().lease_of(operation.key, result.version), result);
      if (!operation.tells_type || reserved_.typed_slots().empty()) return result;
      if (const TypeNotes::Type* noted = record != nullptr ? memtables_.noted_type(*record) : nullptr) {
        result.content_type = *noted;
      } else {
        add_type(type_of(operation.key, head.version, record), result);
      }
    }
    return result;
  };
  return find(operation.key, std::min<std::size_t>(room, operation.max_value_bytes), hit, miss, fail);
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

Result<void> CopyRecords::scan(std::string_view from, const Visitor& visit, DiskWait* wait) {
  return scan(
      from, Direction::up, visit, [](std::string_view) { return true; }, {}, wait);
}

Result<void> CopyRecords::scan(std::string_view from, Direction direction, const Visitor& visit,
                               const Passer& pass, const Passer& wants, DiskWait* wait, Values values) {
  const bool is_up = direction == Direction::up;
  EmptyRanges::Scan removed(memtables_.empty_ranges(), from, is_up);
  while (const auto start = removed.take_seek()) {
    const auto seek = [&](Memtable* table) {
      return table == nullptr ? Memtable::Cursor{} : is_up ? table->seek(*start) : table->seek_down(*start);
    };
    Overlay above(seek(&memtables_.active()), seek(memtables_.frozen().get()), is_up);
    bool wanted = true;
    const auto visit_above = [&] {
      work_ += kWorkPerScannedKey;
      const Record& record = above.record();
      if (record.removed) {
        wanted = pass(above.key()) && removed.add_removed(above.key());
      } else {
        removed.add_record();
        wanted = wants && !wants(above.key())
                     ? pass(above.key())
                     : visit({above.key(), record.version, record.value, record.expires_ms});
      }
      above.next();
    };
    const auto choose = [&](std::string_view key) {
      while (wanted && above.is_before(key)) visit_above();
      if (!wanted) return Store::Step::stop;
      if (!above.at_end() && above.key() == key) {
        visit_above();
      } else {
        work_ += kWorkPerScannedKey;
        removed.add_record();
        if (!wants || wants(key)) return values == Values::whole ? Store::Step::show : Store::Step::show_head;
        wanted = pass(key);
      }
      return wanted ? Store::Step::skip : Store::Step::stop;
    };
    const auto visit_stored = [&](const RecordView& record) { return wanted = visit(record); };
    Uncached missing;
    const auto scanned = store_.scan_cached(*start, is_up, choose, visit_stored,
                                            prefetcher_.disk().may_wait(wait) ? &missing : nullptr);
    if (!scanned) return noted(scanned.error());
    if (wait != nullptr && prefetcher_.await(std::move(missing), *wait)) return {};
    while (wanted && !above.at_end()) visit_above();
  }
  removed.finish();
  return {};
}

Result<void> CopyRecords::scan_expiries(const Expiry& after, const Store::ExpiryVisitor& visit,
                                        DiskWait& wait) {
  Uncached missing;
  const auto scanned =
      store_.scan_expiries(after, visit, prefetcher_.disk().may_wait(&wait) ? &missing : nullptr);
  if (!scanned) return noted(scanned.error());
  prefetcher_.await(std::move(missing), wait);
  return {};
}

ShardUsage CopyRecords::usage(const SlotMap& slots, ShardId shard) {
  Uncached missing;
  DiskWait unawaited;
  ShardUsage estimate =
      checkpoints_.is_suspended()
          ? ShardUsage{}
          : estimate_usage(memtables_.active(), memtables_.frozen().get(), store_, slots, shard,
                           prefetcher_.disk().may_wait(&unawaited) ? &missing : nullptr);
  if (!missing.empty()) prefetcher_.disk().request(std::move(missing), unawaited);
  store_.end_batch();
  estimate.backed_up_ms = options_.measures->backed_up_ms.value();
  return estimate;
}

}  // namespace dkv
