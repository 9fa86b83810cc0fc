#include "gateway/backup/replay.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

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
  const auto base = chain.open_base(keys.prefix);
  if (!base) return base.error();
  while (true) {
    const auto chunk = (*base)->next();
    if (!chunk) return chunk.error();
    if (chunk->empty()) return {};
    const auto records = decode_records(*chunk);
    if (!records) return records.error();
    for (const RecordView& record : *records) {
      if (record.key < keys.prefix) continue;
      if (!keys.contains(record.key)) return {};
      if (auto taken = take(record); !taken) return taken;
    }
  }
}

/// Calls `take(record, is_removed)` for the base's records with one of `base_prefixes`, and then for all
/// writes up to the mark. So the last call for such a key has its state at the cut.
template <class Take>
Result<void> read_changes(ChainSource& chain, const ShardCut& cut,
                          const std::vector<std::string>& base_prefixes, const Take& take) {
  for (const std::string& prefix : base_prefixes) {
    auto read = read_base(chain, {prefix}, [&](const RecordView& record) { return take(record, false); });
    if (!read) return read;
  }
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

/// The log's last word on a key overrides the base. So the log, the content types, the markers and the
/// decided intents go into the scratch map first, and the base is then streamed past it.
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
    auto done = read_changes(chain_, cut_, reserved_, [&](const RecordView& record, bool is_removed) {
      return load(record, is_removed);
    });
    if (done) done = apply_intents();
    if (done) done = read_base(chain_, keys_, [&](const RecordView& one) { return emit_unchanged(one); });
    if (!done) return done;
    return records_.for_each(
        [&](const RecordView& record) { return is_reserved(record.key) ? Result<void>() : emit(record); });
  }

 private:
  bool is_needed(std::string_view key) const {
    if (!is_reserved(key)) return keys_.contains(key);
    return RecordMap::is_attribute(key) &&
           std::ranges::any_of(reserved_, [&](const std::string& prefix) { return key.starts_with(prefix); });
  }

  Result<void> load(const RecordView& record, bool is_removed) {
    if (record_kind(record.key) == RecordKind::intent) note_record(intents_, record, !is_removed);
    if (!is_needed(record.key)) return {};
    return is_removed ? records_.remove(record.key) : records_.put(record);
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
  if (auto done = read_changes(*open_(cut.shard), cut, {std::string(kTransactionPrefix)}, take); !done)
    return done.error();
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
