#include "gateway/backup/replay.hpp"

#include <string>
#include <utility>

#include "messages/codec/little_endian.hpp"
#include "messages/frame.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/transactions.hpp"
#include "messages/reserved/values.hpp"

namespace dkv::backup {

namespace {

/// Calls `take(record)` for the base's records that start with `prefix`.
template <class Take>
Result<void> read_base(ChainSource& chain, std::string_view prefix, const Take& take) {
  const auto base = chain.open_base(prefix);
  if (!base) return base.error();
  while (true) {
    const auto chunk = (*base)->next();
    if (!chunk) return chunk.error();
    if (chunk->empty()) return {};
    const auto records = decode_records(*chunk);
    if (!records) return records.error();
    for (const RecordView& record : *records) {
      if (record.key < prefix) continue;
      if (!record.key.starts_with(prefix)) return {};
      if (auto taken = take(record); !taken) return taken;
    }
  }
}

Error log_gap_after(Position position) {
  return {Errc::corrupt, "the backup's log has a gap after position " + to_string(position)};
}

/// Calls `take(record, is_removed)` for the base's records that start with `base_prefix`, and then for all
/// writes up to the mark. So the last call for such a key has its state at the cut.
template <class Take>
Result<void> read_changes(ChainSource& chain, const ShardCut& cut, std::string_view base_prefix,
                          const Take& take) {
  auto read = read_base(chain, base_prefix, [&](const RecordView& record) { return take(record, false); });
  if (!read) return read;
  Position reached = cut.base_start;
  const auto take_frame = [&](const FrameView& frame) -> Result<void> {
    if (frame.last() <= reached || frame.last() > cut.mark) return {};
    if (frame.prev != reached) return log_gap_after(reached);
    for (const Event& event : frame.events) {
      reached = {frame.epoch, Seq{reached.seq.value + 1}};
      if (event.type == EventType::epoch_start) continue;
      const RecordView record{event.key, event.is_of_move() ? event.version : reached, event.value,
                              event.expires_ms};
      if (auto taken = take(record, event.type == EventType::remove); !taken) return taken;
    }
    return {};
  };
  read = chain.read_log(
      [&](std::string_view frames) { return for_each_frame(frames, cut.shard, decode_frame, take_frame); });
  if (read && reached != cut.mark) return log_gap_after(reached);
  return read;
}

/// Intents or decisions. Few exist at a time, so they fit in memory.
struct PendingRecord {
  Position version;
  std::string value;
};
using PendingRecords = std::map<std::string, PendingRecord>;

void note_record(PendingRecords& records, const RecordView& record, bool is_kept) {
  if (is_kept) {
    records[std::string(record.key)] = {record.version, std::string(record.value)};
  } else {
    records.erase(std::string(record.key));
  }
}

/// The log's last word on a key overrides the base. So the log, the content types, the markers and the
/// decided intents go into the scratch map first, and the base is then streamed past it.
///
///     scratch value = epoch:8 seq:8 expires_ms:8 value | empty, for a deleted key
class ChainReplay {
 public:
  using Visit = std::function<Result<void>(const RestoredRecord&)>;

  ChainReplay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
              const DecidedIntents& decided, std::string_view prefix, Scratch& scratch, const Visit& visit,
              const Rules& rules)
      : chain_(chain),
        cut_(cut),
        topology_(topology),
        decided_(decided),
        prefix_(prefix),
        scratch_(scratch),
        visit_(visit),
        rules_(rules) {}

  Result<void> run() {
    auto done = read_changes(chain_, cut_, kReservedPrefix, [&](const RecordView& record, bool is_removed) {
      return load(record, is_removed);
    });
    if (done) done = apply_intents();
    if (done) done = read_base(chain_, prefix_, [&](const RecordView& one) { return emit_unchanged(one); });
    if (!done) return done;
    return scratch_.for_each([&](std::string_view key, std::string_view stored) {
      return stored.empty() || is_reserved(key) ? Result<void>() : emit(record_of(key, stored));
    });
  }

 private:
  static constexpr std::size_t kNumberBytes = sizeof(std::uint64_t);

  Result<void> load(const RecordView& record, bool is_removed) {
    const RecordKind kind = record_kind(record.key);
    if (kind == RecordKind::intent) note_record(intents_, record, !is_removed && is_decided(record));
    has_types_ = has_types_ || kind == RecordKind::content_type;
    has_markers_ = has_markers_ || kind == RecordKind::marker;
    const bool is_needed = kind == RecordKind::user
                               ? record.key.starts_with(prefix_)
                               : kind == RecordKind::content_type || kind == RecordKind::marker;
    if (!is_needed) return {};
    return is_removed ? scratch_.put(record.key, {}) : remember(record);
  }

  /// B10
  bool is_decided(const RecordView& intent) const {
    if (!rules_.only_decided) return true;
    const auto named = decided_.find(intent.key);
    return rules_.decided_intents && named != decided_.end() && named->second == intent.version;
  }

  /// After the log: a migration may log a key later than the intent that locks it.
  Result<void> apply_intents() {
    for (const auto& [key, record] : intents_) {
      const auto intent = decode_intent(record.value);
      if (!intent) return intent.error();
      for (const PlannedWrite& write : intent->writes) {
        if (auto applied = apply(write, record.version); !applied) return applied;
      }
    }
    return {};
  }

  Result<void> apply(const PlannedWrite& write, Position version) {
    const std::string type = type_key(slot_of(write.key).value, write.key);
    const Position type_version{version.epoch, Seq{version.seq.value - 1}};
    if (auto typed = load({type, type_version, write.content_type}, write.content_type.empty()); !typed)
      return typed;
    const std::string marker = write.lease ? encode(Marker{write.lease, write.key}) : std::string();
    const Position marker_version{version.epoch, Seq{version.seq.value + 1}};
    if (auto marked =
            load({marker_key(slot_of(write.key).value, write.key), marker_version, marker}, !write.lease);
        !marked)
      return marked;
    const std::uint64_t ttl_end_ms = write.ttl_ms != 0 ? cut_.clock_ms + write.ttl_ms : write.expires_ms;
    const std::uint64_t expires_ms = write.lease ? 0 : ttl_end_ms;
    return load({write.key, version, write.value, expires_ms}, write.removes);
  }

  Result<void> remember(const RecordView& record) {
    buffer_.resize(3 * kNumberBytes);
    put_little_endian(buffer_.data(), record.version.epoch.value);
    put_little_endian(buffer_.data() + kNumberBytes, record.version.seq.value);
    put_little_endian(buffer_.data() + 2 * kNumberBytes, record.expires_ms);
    return scratch_.put(record.key, buffer_.append(record.value));
  }

  static RecordView record_of(std::string_view key, std::string_view stored) {
    const auto number = [&](std::size_t i) {
      return get_little_endian<std::uint64_t>(stored.substr(i * kNumberBytes));
    };
    return {key, {Epoch{number(0)}, Seq{number(1)}}, stored.substr(3 * kNumberBytes), number(2)};
  }

  Result<void> emit_unchanged(const RecordView& record) {
    if (is_reserved(record.key)) return {};
    const auto changed = scratch_.get(record.key);
    if (!changed) return changed.error();
    return changed->has_value() ? Result<void>() : emit(record);
  }

  Result<void> emit(const RecordView& record) {
    if (rules_.owner_of_cut && !topology_.owns(cut_.shard, record.key)) return {};
    const bool expires = record.expires_ms != 0;
    if (expires && record.expires_ms <= cut_.clock_ms) return {};
    const auto type = type_of(record);
    if (!type) return type.error();
    const auto ttl_ms =
        expires ? Result<std::uint64_t>(record.expires_ms - cut_.clock_ms) : lease_ttl_of(record);
    if (!ttl_ms) return ttl_ms.error();
    return visit_({record.key, record.version, record.value, *type, *ttl_ms, !expires && *ttl_ms != 0});
  }

  /// A reserved record in the scratch map. A missing one has version zero.
  Result<RecordView> stored_record(const std::string& key) {
    const auto stored = scratch_.get(key);
    if (!stored) return stored.error();
    return stored->has_value() && !(*stored)->empty() ? record_of({}, **stored) : RecordView{};
  }

  Result<std::string_view> type_of(const RecordView& record) {
    if (!has_types_) return std::string_view();
    const auto type = stored_record(type_key(slot_of(record.key).value, record.key));
    if (!type) return type.error();
    return is_type_of(type->version, record.version) ? type->value : std::string_view();
  }

  /// The full TTL of the record's lease, or 0 if it has none.
  Result<std::uint64_t> lease_ttl_of(const RecordView& record) {
    if (!has_markers_) return std::uint64_t{0};
    const auto stored = stored_record(marker_key(slot_of(record.key).value, record.key));
    if (!stored) return stored.error();
    if (!is_marker_of(stored->version, record.version)) return std::uint64_t{0};
    const auto marker = decode_marker(stored->value);
    if (!marker) return Error{Errc::corrupt, "the backup has a malformed marker of a leased key"};
    return marker->lease.ttl_ms;
  }

  ChainSource& chain_;
  const ShardCut& cut_;
  const Topology& topology_;
  const DecidedIntents& decided_;
  std::string_view prefix_;
  Scratch& scratch_;
  const Visit& visit_;
  const Rules& rules_;
  PendingRecords intents_;  // those to apply
  bool has_types_ = false;
  bool has_markers_ = false;
  std::string buffer_;
};

}  // namespace

Result<DecidedIntents> collect_decisions(const RestorePoint& point,
                                         const std::function<std::unique_ptr<ChainSource>(ShardId)>& open) {
  DecidedIntents decided;
  if (!point.topology->transactions) return decided;
  for (const ShardCut& cut : point.shards) {
    PendingRecords decisions;
    const auto take = [&](const RecordView& record, bool is_removed) {
      if (record_kind(record.key) == RecordKind::decision && point.topology->owns(cut.shard, record.key))
        note_record(decisions, record, !is_removed);
      return Result<void>();
    };
    if (auto read = read_changes(*open(cut.shard), cut, kTransactionPrefix, take); !read) return read.error();
    for (const auto& [key, record] : decisions) {
      const auto decision = decode_decision(record.value);
      if (!decision) return decision.error();
      for (const auto& [slot, version] : decision->intents)
        decided[intent_key(slot, attempt_in(key))] = version;
    }
  }
  return decided;
}

Result<void> replay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
                    const DecidedIntents& decided, std::string_view prefix, Scratch& scratch,
                    const std::function<Result<void>(const RestoredRecord&)>& visit, const Rules& rules) {
  return ChainReplay(chain, cut, topology, decided, prefix, scratch, visit, rules).run();
}

}  // namespace dkv::backup
