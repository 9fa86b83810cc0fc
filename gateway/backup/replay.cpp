#include "gateway/backup/replay.hpp"

#include <string>
#include <utility>

#include "messages/codec/little_endian.hpp"
#include "messages/frame.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/values.hpp"

namespace dkv::backup {

namespace {

/// The log's last word on a key overrides the base. So the log and the content types go into the scratch map
/// first, and the base is then streamed past it.
///
///     scratch value = epoch:8 seq:8 expires_ms:8 value | empty, for a deleted key
class ChainReplay {
 public:
  using Visit = std::function<Result<void>(const RestoredRecord&)>;

  ChainReplay(ChainSource& chain, const ShardCut& cut, const Topology& topology, std::string_view prefix,
              Scratch& scratch, const Visit& visit, const Rules& rules)
      : chain_(chain),
        cut_(cut),
        topology_(topology),
        prefix_(prefix),
        scratch_(scratch),
        visit_(visit),
        rules_(rules) {}

  Result<void> run() {
    const auto load_type = [&](const RecordView& record) {
      return is_type_key(record.key) ? remember(record) : Result<void>();
    };
    if (auto types = read_base(kReservedPrefix, load_type); !types) return types;
    if (auto log = load_log(); !log) return log;
    if (auto base = read_base(prefix_, [&](const RecordView& record) { return emit_unchanged(record); });
        !base)
      return base;
    return scratch_.for_each([&](std::string_view key, std::string_view stored) {
      return stored.empty() || is_reserved(key) ? Result<void>() : emit(record_of(key, stored));
    });
  }

 private:
  static constexpr std::size_t kNumberBytes = sizeof(std::uint64_t);

  template <class Take>
  Result<void> read_base(std::string_view prefix, const Take& take) {
    const auto base = chain_.open_base(prefix);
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

  Result<void> load_log() {
    Position reached = cut_.base_start;
    const auto load_frame = [&](const FrameView& frame) -> Result<void> {
      if (frame.last() <= reached || frame.last() > cut_.mark) return {};
      if (frame.prev != reached) return gap_after(reached);
      for (const Event& event : frame.events) {
        reached = {frame.epoch, Seq{reached.seq.value + 1}};
        if (auto loaded = load_event(event, reached); !loaded) return loaded;
      }
      return {};
    };
    auto read = chain_.read_log([&](std::string_view frames) {
      return for_each_frame(frames, cut_.shard, decode_frame, load_frame);
    });
    if (read && reached != cut_.mark) return gap_after(reached);
    return read;
  }

  static Error gap_after(Position position) {
    return {Errc::corrupt, "the backup's log has a gap after position " + to_string(position)};
  }

  Result<void> load_event(const Event& event, Position position) {
    const bool matters = is_reserved(event.key) ? is_type_key(event.key) : event.key.starts_with(prefix_);
    if (event.type == EventType::epoch_start || !matters) return {};
    if (event.type == EventType::remove) return scratch_.put(event.key, {});
    return remember(
        {event.key, event.is_of_move() ? event.version : position, event.value, event.expires_ms});
  }

  Result<void> remember(const RecordView& record) {
    has_types_ = has_types_ || is_reserved(record.key);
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
    return visit_(
        {record.key, record.version, record.value, *type, expires ? record.expires_ms - cut_.clock_ms : 0});
  }

  Result<std::string_view> type_of(const RecordView& record) {
    if (!has_types_) return std::string_view();
    const auto stored = scratch_.get(type_key(slot_of(record.key).value, record.key));
    if (!stored) return stored.error();
    if (!stored->has_value() || (*stored)->empty()) return std::string_view();
    const RecordView type = record_of({}, **stored);
    return is_type_of(type.version, record.version) ? type.value : std::string_view();
  }

  ChainSource& chain_;
  const ShardCut& cut_;
  const Topology& topology_;
  std::string_view prefix_;
  Scratch& scratch_;
  const Visit& visit_;
  const Rules& rules_;
  bool has_types_ = false;
  std::string buffer_;
};

}  // namespace

Result<void> replay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
                    std::string_view prefix, Scratch& scratch,
                    const std::function<Result<void>(const RestoredRecord&)>& visit, const Rules& rules) {
  return ChainReplay(chain, cut, topology, prefix, scratch, visit, rules).run();
}

}  // namespace dkv::backup
