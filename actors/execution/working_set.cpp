#include "actors/execution/working_set.hpp"

#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/reserved/type_key.hpp"

namespace dkv {

namespace {
/// Such an event is directly followed by the put of the value that it describes.
bool is_content_type_put(const Event& event) {
  return event.type == EventType::put && is_type_key(event.key);
}

/// A new type comes before its value. The removal of an old one comes after.
bool must_share_frame(const Event& event, const Event& next) {
  return is_content_type_put(event) || (next.type == EventType::remove && is_type_key(next.key));
}
}  // namespace

// ---- reads

OperationResult WorkingSet::get(const Operation& operation, std::size_t& room) {
  const auto pending = batch_.find(operation.key);
  bool is_expired = false;
  OperationResult result = pending ? get_pending(operation, *pending, room)
                                   : state_.copy.records().read(operation, room, now_, &is_expired);
  if (is_expired) {
    if (const auto confirmed = confirm_expired(operation.key); !confirmed) {
      result = failed_result(confirmed.error());
    } else {
      result = no_such_key();
      result.version = expire(operation.key);
    }
  }
  // A miss has the version of its delete while that is in a memtable. Anything older is committed.
  depend_on(result.version);
  return result;
}

OperationResult WorkingSet::get_pending(const Operation& operation, std::size_t index, std::size_t& room) {
  const Event& event = batch_.events()[index];
  OperationResult result = event.type == EventType::remove ? no_such_key() : OperationResult{};
  result.version = version_at(index);
  if (event.type == EventType::remove) return result;
  if (event.value.size() > operation.max_value_bytes) {
    result.omitted_bytes = static_cast<std::uint32_t>(event.value.size());
  } else {
    if (event.value.size() > room) return too_large_for_one_reply();
    room -= event.value.size();
    result.value = event.value;
  }
  result.ttl_ms = state_.copy.clock().ttl_ms(event.expires_ms, now_);
  if (operation.tells_type) result.content_type = pending_type(index);
  report_lease(operation, pending_lease(index), result);
  return result;
}

Result<CopyRecords::Presence> WorkingSet::look_up(std::string_view key, Store::Check check) {
  if (const auto index = batch_.find(key)) {
    const Event& event = batch_.events()[*index];
    const Position version = version_at(*index);
    if (event.type == EventType::remove) return CopyRecords::Presence{std::nullopt, version.seq};
    return CopyRecords::Presence{version, version.seq, event.expires_ms, event.value.size()};
  }
  auto found = state_.copy.records().look_up(key, check);
  if (!found || !found->version) return found;
  found->changed = std::min(found->changed, state_.event_of(*found->version));
  if (!state_.copy.clock().is_over(found->expires_ms, now_)) return found;
  if (const auto confirmed = confirm_expired(key); !confirmed) return confirmed.error();
  return CopyRecords::Presence{std::nullopt, expire(key).seq};
}

template <class Stored>
Result<std::optional<Stored>> WorkingSet::unless_expired(std::string_view key,
                                                         Result<std::optional<Stored>> found) {
  if (!found || !*found || !state_.copy.clock().is_over((*found)->expires_ms, now_)) return found;
  if (const auto confirmed = confirm_expired(key); !confirmed) return confirmed.error();
  depend_on(expire(key).seq);
  return std::optional<Stored>{};
}

Result<std::optional<StoredRecord>> WorkingSet::find(std::string_view key, std::size_t max_bytes) {
  if (const auto index = batch_.find(key)) return pending_record(*index, max_bytes);
  return unless_expired(key, state_.copy.records().get(key, max_bytes));
}

Result<std::optional<TypedRecord>> WorkingSet::find_typed(std::string_view key) {
  if (const auto index = batch_.find(key)) {
    auto record = pending_record(*index, SIZE_MAX);
    if (!record) return std::optional<TypedRecord>{};
    return std::optional(TypedRecord{std::move(*record), pending_type(*index)});
  }
  return unless_expired(key, state_.copy.records().get_typed(key));
}

std::optional<StoredRecord> WorkingSet::pending_record(std::size_t index, std::size_t max_bytes) const {
  const Event& event = batch_.events()[index];
  if (event.type == EventType::remove) return std::nullopt;
  return StoredRecord::of({event.key, version_at(index), event.value, event.expires_ms}, max_bytes);
}

std::shared_ptr<const std::string> WorkingSet::pending_type(std::size_t index) const {
  if (index == 0 || !is_content_type_put(batch_.events()[index - 1])) return nullptr;
  return std::make_shared<const std::string>(batch_.events()[index - 1].value);
}

LeaseId WorkingSet::pending_lease(std::size_t index) const {
  const auto events = batch_.events();
  const auto marker = index + 1 < events.size() ? marker_in(events[index + 1]) : std::nullopt;
  return marker ? marker->lease : LeaseId{};
}

LeaseId WorkingSet::lease_of(std::string_view key, Position version) const {
  if (!may_have_markers()) return {};
  const auto index = batch_.find(key);
  return index ? pending_lease(*index) : state_.copy.reserved().leases().lease_of(key, version);
}

/// Verifies the checksum, so that a flipped bit in the expiry time deletes nothing. Fails if the delete
/// cannot be logged now: the next primary might still find the record.
Result<void> WorkingSet::confirm_expired(std::string_view key) {
  const auto checked = state_.copy.records().look_up(key, Store::Check::record);
  if (!checked) return checked.error();
  if (auto error = journal_.backpressure()) return std::move(*error);
  return {};
}

// ---- writes

std::optional<Error> WorkingSet::refusal(bool adds_data, std::size_t value_bytes) const {
  if (lacks_copies()) {
    return Error{Errc::unavailable, describe_shortage(*state_.topology, *state_.shard) +
                                        "; writes are refused until a replica is back in sync"};
  }
  if (auto error = journal_.backpressure()) return error;
  return adds_data ? state_.copy.room().refusal(value_bytes) : std::nullopt;
}

Position WorkingSet::put(const RecordWrite& record) {
  const bool drops_type = record.content_type.empty() && may_have_content_type(record.key);
  if (!record.content_type.empty()) {
    const std::uint16_t slot = slot_of(record.key).value;
    state_.copy.reserved().typed_slots().add(slot);
    const std::string_view key = copy(TypeKey(slot, record.key).view());
    add({EventType::put, key, copy(record.content_type), record.expires_ms});
  }
  const Position version = add({EventType::put, record.key, record.value, record.expires_ms});
  if (record.lease) {
    has_pending_markers_ = true;
    add({EventType::put, keep(marker_key(slot_of(record.key).value, record.key)),
         keep(encode(Marker{record.lease, record.key}))});
  } else if (may_have_markers() && state_.lease_rules.writes_detach) {
    remove_marker(record.key);
  }
  if (drops_type) remove_content_type(record.key);
  depend_on(version.seq);
  return version;
}

Position WorkingSet::remove(std::string_view key, bool is_expiry) {
  const Position version = is_expiry ? expire(key) : add({EventType::remove, key, {}});
  if (may_have_markers()) remove_marker(key);
  if (state_.copy.reserved().typed_slots().covers(key)) remove_content_type(key);
  depend_on(version.seq);
  return version;
}

Position WorkingSet::put_reserved(std::string_view key, std::string_view value, std::uint64_t expires_ms) {
  const Position version = add({EventType::put, key, value, expires_ms});
  depend_on(version.seq);
  return version;
}

Position WorkingSet::remove_reserved(std::string_view key) {
  const Position version = add({EventType::remove, key, {}});
  depend_on(version.seq);
  return version;
}

void WorkingSet::remove_marker(std::string_view key) {
  const bool is_stored = state_.copy.reserved().leases().marker_of(key) != nullptr;
  if (!is_stored && !has_pending_markers_) return;
  std::string marker = marker_key(slot_of(key).value, key);
  if (!is_stored && !batch_.find(marker)) return;
  has_pending_markers_ = true;
  add({EventType::remove, keep(std::move(marker)), {}});
}

bool WorkingSet::may_have_content_type(std::string_view key) const {
  if (!state_.copy.reserved().typed_slots().covers(key)) return false;
  const TypeNotes::Type* noted = state_.copy.memtables().noted_type(HashedKey(key));
  if (noted == nullptr || *noted != nullptr) return true;
  const auto pending = batch_.find(key);
  return pending && pending_type(*pending) != nullptr;
}

/// The type of an older version is ignored, but would stay on disk for ever. An older release can leave one
/// beside a value without a type. So a delete always looks.
void WorkingSet::remove_content_type(std::string_view key) {
  const std::string_view stale = keep(type_key(slot_of(key).value, key));
  const auto found = look_up(stale, Store::Check::header);
  if (!found || found->version) add({EventType::remove, stale, {}});
}

std::uint64_t WorkingSet::expiry_of(const Ttl& ttl) const {
  return ttl.kind == Ttl::Kind::limited ? std::min(state_.copy.wall_ms(now_) + ttl.ms, kMaxTimeMs) : 0;
}

// ---- the batch

Position WorkingSet::add(const Event& event) {
  batch_.add(event);
  return version_at(batch_.events().size() - 1);
}

Position WorkingSet::version_at(std::size_t index) const {
  return {state_.epoch, Seq{state_.head.seq.value + index + 1}};
}

PlannedWrite WorkingSet::pending_write(Position version) const {
  const std::size_t index = version.seq.value - state_.head.seq.value - 1;
  const Event& event = batch_.events()[index];
  const auto type = pending_type(index);
  return {.removes = event.type == EventType::remove,
          .key = std::string(event.key),
          .value = std::string(event.value),
          .content_type = type ? *type : std::string(),
          .expires_ms = event.expires_ms,
          .lease = pending_lease(index)};
}

void WorkingSet::append_each(Effects& out) {
  if (has_pending_markers_) return flush_atomically(out);  // L4
  for (auto left = batch_.events(); !left.empty();) {
    const Event& event = left.front();
    const bool is_typed_record = left.size() > 1 && must_share_frame(event, left[1]);
    if (is_typed_record) {
      journal_.append_atomically(left.first(2), out);
    } else {
      journal_.append(event, out);
    }
    left = left.subspan(is_typed_record ? 2 : 1);
  }
  batch_.clear();
}

void WorkingSet::flush_atomically(Effects& out) {
  journal_.append_atomically(batch_.events(), out);
  clear();
}

void WorkingSet::clear() {
  batch_.clear();
  has_pending_markers_ = false;
}

void WorkingSet::discard() {
  clear();
  depends_on_ = std::min(depends_on_, state_.head.seq);
}

}  // namespace dkv
