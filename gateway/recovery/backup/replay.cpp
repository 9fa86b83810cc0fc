#include "gateway/recovery/backup/replay.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "gateway/recovery/backup/key_filter.hpp"
#include "gateway/recovery/backup/last_writes.hpp"
#include "messages/frame.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/transactions.hpp"
#include "messages/reserved/values.hpp"

namespace dkv::backup {

namespace {

/// Calls `take(record)` for the base's selected records.
template <class Take>
Result<void> read_base(ChainSource& chain, KeySelection keys, const Take& take) {
  const auto base = chain.open_base(keys.lowest());
  if (!base) return base.error();
  while (true) {
    const auto chunk = (*base)->next();
    if (!chunk) return chunk.error();
    if (chunk->empty()) return {};
    const auto records = decode_records(*chunk);
    if (!records) return records.error();
    for (const RecordView& record : *records) {
      if (record.key < keys.lowest()) continue;
      if (!keys.contains(record.key)) return {};
      if (auto taken = take(record); !taken) return taken;
    }
  }
}

/// Calls `take(record, is_removed)` for all writes from the base's start up to the mark. So the last call for
/// a key has its state at the cut. `preview` sees each frame before its writes are taken.
template <class Take>
Result<void> read_writes(ChainSource& chain, const ShardCut& cut, const Take& take,
                         const std::function<void(const FrameView&)>& preview = {}) {
  Position reached = cut.base_start;
  const auto take_frame = [&](const FrameView& frame) -> Result<void> {
    if (frame.last() <= reached || frame.last() > cut.mark) return {};
    if (frame.prev != reached) return log_gap_after(reached);
    if (preview) preview(frame);
    for (const Event& event : frame.events) {
      reached = {frame.epoch, Seq{reached.seq.value + 1}};
      if (event.type == EventType::epoch_start) continue;
      const RecordView record{event.key, event.is_of_move() ? event.version : reached, event.value,
                              event.expires_ms};
      if (auto taken = take(record, event.type == EventType::remove); !taken) return taken;
    }
    return {};
  };
  auto read = chain.read_log(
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

/// The prefixes of the reserved records that may concern these keys.
std::vector<std::string> reserved_prefixes_of(KeySelection keys) {
  if (!keys.is_single) return {std::string(kReservedPrefix)};
  const std::uint16_t slot = slot_of(keys.prefix).value;
  return {std::string(kTransactionPrefix), type_key(slot, keys.prefix), marker_key(slot, keys.prefix)};
}

/// The key of a content type or marker ends with the hash of its user key.
KeyHash user_hash_in(std::string_view attribute_key) {
  KeyHash hash{};
  attribute_key.copy(hash.data(), hash.size(), attribute_key.size() - hash.size());
  return hash;
}

/// The log's last word on a key overrides the base. So the log, the content types, the markers and the
/// decided intents go into the scratch map first, and the base is then streamed past it. reading.md says
/// how the map is kept small.
class ChainReplay {
 public:
  ChainReplay(ChainSource& chain, const ShardCut& cut, const Topology& topology, DecidedIntents& decided,
              KeySelection keys, Scratch& scratch, const VisitRecord& visit, const Rules& rules)
      : chain_(chain),
        cut_(cut),
        topology_(topology),
        decided_(decided),
        keys_(keys),
        records_(scratch),
        visit_(visit),
        rules_(rules) {}

  Result<void> run() {
    auto done = filters_attributes_ ? add_base_keys(selected_) : Result<void>();
    if (done) done = load_reserved();
    if (done) done = load_log();
    if (done) done = apply_intents();
    if (done) done = read_base(chain_, keys_, [&](const RecordView& one) { return emit_unchanged(one); });
    if (!done) return done;
    return records_.for_each(
        [&](const RecordView& record) { return is_reserved(record.key) ? Result<void>() : emit(record); });
  }

 private:
  /// Up to this size, loading every write costs less than reading the log again.
  static constexpr std::size_t kShortLogBytes = std::size_t{2} << 20;

  bool is_selected(std::string_view key) const { return !is_reserved(key) && keys_.contains(key); }

  bool is_needed(std::string_view key) const {
    if (!RecordMap::is_attribute(key)) return is_selected(key);
    if (filters_attributes_) return selected_.may_contain(user_hash_in(key));
    return std::ranges::any_of(reserved_, [&](const std::string& prefix) { return key.starts_with(prefix); });
  }

  Result<void> add_base_keys(KeyFilter& filter) {
    return read_base(chain_, keys_, [&](const RecordView& record) {
      if (!is_reserved(record.key)) filter.add(hash_of_key(record.key));
      return Result<void>();
    });
  }

  Result<void> load_reserved() {
    for (const std::string& prefix : reserved_) {
      auto read = read_base(chain_, {prefix}, [&](const RecordView& record) { return load(record, false); });
      if (!read) return read;
    }
    return {};
  }

  /// A content type precedes its key in the same frame. Only a migration may log the two apart.
  void note_selected_keys(const FrameView& frame) {
    if (!filters_attributes_) return;
    for (const Event& event : frame.events) {
      if (event.type != EventType::put || !is_selected(event.key)) continue;
      selected_.add(hash_of_key(event.key));
      may_lack_attributes_ = may_lack_attributes_ || event.is_of_move();
    }
  }

  Result<void> load_log() {
    LastWrites last;
    std::uint64_t write = 0;
    std::uint64_t bytes = 0;
    const auto take = [&](const RecordView& record, bool is_removed) -> Result<void> {
      ++write;
      if (keys_.is_single || !is_needed(record.key)) return load(record, is_removed);
      bytes += record.key.size() + record.value.size() + MemoryScratch::kEntryBytes;
      if (bytes <= kShortLogBytes) return load(record, is_removed);
      last.note(hash_of_key(record.key), write);
      return {};
    };
    auto done = read_writes(chain_, cut_, take, [&](const FrameView& frame) { note_selected_keys(frame); });
    if (done && may_lack_attributes_) done = load_reserved();
    return done && (may_lack_attributes_ || bytes > kShortLogBytes) ? load_last_writes(last) : done;
  }

  /// Reads the whole log again, so it does not matter which of its writes are loaded already.
  Result<void> load_last_writes(LastWrites& last) {
    if (auto added = add_base_keys(removable_); !added) return added;
    std::uint64_t write = 0;
    return read_writes(chain_, cut_, [&](const RecordView& record, bool is_removed) -> Result<void> {
      ++write;
      if (is_needed(record.key)) {
        const KeyHash hash = hash_of_key(record.key);
        if (last.is_superseded(hash, write) || (is_removed && !removable_.may_contain(hash))) return {};
      }
      return load(record, is_removed);
    });
  }

  Result<void> load(const RecordView& record, bool is_removed) {
    if (record_kind(record.key) == RecordKind::intent) note_record(intents_, record, !is_removed);
    if (!is_needed(record.key)) return {};
    if (is_removed) return records_.remove(record.key);
    removable_.add(hash_of_key(record.key));
    return records_.put(record);
  }

  /// B10
  Result<bool> is_decided(const std::string& key, Position version, SlotId home) {
    if (!rules_.only_decided) return true;
    if (!rules_.decided_intents) return false;
    return decided_.contains(key, version, home);
  }

  /// After the log: a migration may log a key later than the intent that locks it.
  Result<void> apply_intents() {
    for (const auto& [key, record] : intents_) {
      const auto intent = decode_intent(record.value);
      if (!intent) return intent.error();
      if (std::ranges::none_of(intent->writes, [&](const PlannedWrite& one) { return is_needed(one.key); }))
        continue;
      const auto applies = is_decided(key, record.version, intent->home);
      if (!applies) return applies.error();
      if (!*applies) continue;
      for (const PlannedWrite& write : intent->writes) {
        if (auto applied = apply(write, record.version); !applied) return applied;
      }
    }
    return {};
  }

  Result<void> apply(const PlannedWrite& write, Position version) {
    if (filters_attributes_) selected_.add(hash_of_key(write.key));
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

  Result<void> emit_unchanged(const RecordView& record) {
    if (is_reserved(record.key)) return {};
    const auto changed = records_.find(record.key);
    if (!changed) return changed.error();
    return changed->has_value() ? Result<void>() : emit(record);
  }

  Result<void> emit(const RecordView& record) {
    if (rules_.owner_of_cut && !topology_.owns(cut_.shard, record.key)) return {};
    return records_.present(record, cut_.clock_ms, visit_);
  }

  ChainSource& chain_;
  const ShardCut& cut_;
  const Topology& topology_;
  DecidedIntents& decided_;
  KeySelection keys_;
  std::vector<std::string> reserved_ = reserved_prefixes_of(keys_);
  bool filters_attributes_ = !keys_.is_single && !keys_.is_everything();
  KeyFilter selected_;  // the user keys whose attributes are needed
  bool may_lack_attributes_ = false;
  KeyFilter removable_;  // the keys in the map and, for load_last_writes(), in the base
  RecordMap records_;
  const VisitRecord& visit_;
  const Rules& rules_;
  PendingRecords intents_;
};

}  // namespace

Result<bool> DecidedIntents::contains(const std::string& key, Position version, SlotId home) {
  const ShardId shard = point_.topology->owner_of(decision_key(home, attempt_in(key)));
  const std::lock_guard lock(mutex_);
  if (!by_home_.contains(shard)) {
    auto versions = read(point_.cut_of(shard));
    if (!versions) return versions.error();
    by_home_[shard] = std::move(*versions);
  }
  const Versions& named = by_home_[shard];
  return named.contains(key) && named.at(key) == version;
}

Result<DecidedIntents::Versions> DecidedIntents::read(const ShardCut& cut) const {
  PendingRecords decisions;
  const auto take = [&](const RecordView& record, bool is_removed) {
    if (record_kind(record.key) == RecordKind::decision) note_record(decisions, record, !is_removed);
    return Result<void>();
  };
  const auto chain = open_(cut.shard);
  auto done =
      read_base(*chain, {kTransactionPrefix}, [&](const RecordView& one) { return take(one, false); });
  if (done) done = read_writes(*chain, cut, take);
  if (!done) return done.error();
  Versions versions;
  for (const auto& [key, record] : decisions) {
    const auto decision = decode_decision(record.value);
    if (!decision) return decision.error();
    for (const auto& [slot, version] : decision->intents)
      versions[intent_key(slot, attempt_in(key))] = version;
  }
  return versions;
}

Result<void> replay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
                    DecidedIntents& decided, KeySelection keys, Scratch& scratch, const VisitRecord& visit,
                    const Rules& rules) {
  return ChainReplay(chain, cut, topology, decided, keys, scratch, visit, rules).run();
}

}  // namespace dkv::backup
