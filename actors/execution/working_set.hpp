// The records as one request sees them: its own pending writes on top of the primary's newest state.
//
// Every write goes into a WriteBatch, and nobody else sees it until it is flushed, so an abort has nothing to
// undo. Operations need not know about expiry or about how content types and markers are stored. An expired
// record reads as missing, and its delete joins the batch, because a client may rely on that answer whatever
// the next primary's clock says.
//
// Pending writes get their versions from the head of the log. Flush or discard them before anything else is
// appended to the journal.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/execution/quota_check.hpp"
#include "actors/execution/write_batch.hpp"
#include "messages/operation.hpp"
#include "messages/planned_write.hpp"

namespace dkv {

/// A record to write. Key and value must stay valid until the flush: see WorkingSet::keep().
struct RecordWrite {
  std::string_view key;
  std::string_view value;
  std::uint64_t expires_ms = 0;     // on the shard's clock; 0: never
  std::string_view content_type{};  // empty: none
  LeaseId lease{};                  // to which it is attached; then it has no expiry time
};

class WorkingSet {
 public:
  WorkingSet(PrimaryState& state, Journal& journal) : state_(state), journal_(journal) {}

  /// Starts a request. Requires that no writes are pending.
  void begin(TimePoint now) {
    now_ = now;
    depends_on_ = {};
    accepts_one_copy_ = false;
  }
  /// G1: this request's writes need no replica.
  void accept_one_copy() { accepts_one_copy_ = true; }
  /// R25, G1: this request must not write.
  bool lacks_copies() const { return !accepts_one_copy_ && state_.lacks_copies(); }

  // Reads. Errors: corrupt, io_error.

  /// The result of a get. `room` is the space left for values in the reply, and is reduced.
  OperationResult get(const Operation& operation, std::size_t& room);
  /// Whether the key has a record, without reading its value.
  Result<CopyRecords::Presence> look_up(std::string_view key, Store::Check check);
  /// The key's record. A value longer than `max_bytes` is left out.
  Result<std::optional<StoredRecord>> find(std::string_view key, std::size_t max_bytes);
  /// The whole record, with its content type.
  Result<std::optional<TypedRecord>> find_typed(std::string_view key);

  /// The lease of the key's current record, which has this version. LeaseId{} if it has none.
  LeaseId lease_of(std::string_view key, Position version) const;
  const PrimaryState& state() const { return state_; }
  TimePoint now() const { return now_; }

  /// Why no event can be logged now, not even the delete of an expired record.
  std::optional<Error> backpressure() const { return journal_.backpressure(); }

  // Writes. Each returns the new version, and makes the reply depend on it.

  /// Why a write is refused now: unavailable, disk_full or overloaded. Deletes are accepted for longer than
  /// writes that add data. `value_bytes` is the size of its values.
  std::optional<Error> refusal(bool adds_data, std::size_t value_bytes) const;
  /// Why a quota refuses to store a value of this size: see QuotaCheck::refusal().
  std::optional<Error> quota_refusal(const Operation& operation, std::size_t value_bytes,
                                     bool is_part) const {
    if (state_.quotas == nullptr) return std::nullopt;
    return state_.quotas->refusal(operation, value_bytes, batch_, is_part);
  }
  Position put(const RecordWrite& record);
  /// `is_expiry`: the key's lease has ended.
  Position remove(std::string_view key, bool is_expiry = false);
  /// Writes one of the store's own records, which have no content type. Key and value are not copied.
  Position put_reserved(std::string_view key, std::string_view value, std::uint64_t expires_ms);
  Position remove_reserved(std::string_view key);
  /// Does nothing if the key has no marker.
  void remove_marker(std::string_view key);
  /// Both return a view that is valid until the flush.
  std::string_view keep(std::string bytes) { return batch_.keep(std::move(bytes)); }
  std::string_view copy(std::string_view bytes) { return batch_.copy(bytes); }
  /// The expiry time of a record written now. 0 unless the TTL is limited.
  std::uint64_t expiry_of(const Ttl& ttl) const;

  // The reply must wait until depends_on() is committed.

  void depend_on(Seq event) { depends_on_ = std::max(depends_on_, event); }
  void depend_on(Position version) { depend_on(state_.event_of(version)); }
  Seq depends_on() const { return depends_on_; }

  // The pending writes.

  /// The pending put or delete that has this version, with its absolute expiry time.
  PlannedWrite pending_write(Position version) const;
  Position next_version() const { return version_at(batch_.events().size()); }
  const WriteBatch& batch() const { return batch_; }
  /// Appends them to the journal. A crash may keep only a prefix, but never half of a record.
  void flush(Effects& out) {
    if (!batch_.empty()) append_each(out);
  }
  /// Appends them so that a crash keeps all or none.
  void flush_atomically(Effects& out);
  void discard();

 private:
  Position add(const Event& event);
  Position version_at(std::size_t index) const;
  void append_each(Effects& out);
  OperationResult get_pending(const Operation& operation, std::size_t index, std::size_t& room);
  std::optional<StoredRecord> pending_record(std::size_t index, std::size_t max_bytes) const;
  std::shared_ptr<const std::string> pending_type(std::size_t index) const;
  template <class Stored>
  Result<std::optional<Stored>> unless_expired(std::string_view key, Result<std::optional<Stored>> found);
  Result<void> confirm_expired(std::string_view key);
  Position expire(std::string_view key) { return add(state_.expiry_of(key)); }
  bool may_have_content_type(std::string_view key) const;
  void remove_content_type(std::string_view key);
  bool may_have_markers() const {
    return has_pending_markers_ || state_.copy.reserved().leases().markers() != 0;
  }
  LeaseId pending_lease(std::size_t index) const;
  void clear();

  PrimaryState& state_;
  Journal& journal_;
  bool accepts_one_copy_ = false;
  WriteBatch batch_;
  bool has_pending_markers_ = false;  // puts or deletes
  TimePoint now_{};
  Seq depends_on_;
};

inline OperationResult failed_result(const Error& error) {
  return OperationResult::failed(error.code, error.message);
}
inline OperationResult no_such_key() { return OperationResult::failed(Errc::not_found, "no such key"); }

}  // namespace dkv
