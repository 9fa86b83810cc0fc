// A store whose checkpoints take as long as the world says, and are now and then cut short, with some of
// their records written, as a full disk or a crash between two transactions cuts them short. What it holds
// outlives the process. Its reads can be slow too, and a range of its keys can be damaged.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "actors/store/memory_store.hpp"
#include "messages/reserved/keys.hpp"
#include "tests/sim/world/disk.hpp"
#include "tests/sim/world/page_cache.hpp"
#include "tests/sim/world/random.hpp"

namespace dkv::sim {

/// The keys from `from` to before `to` can be neither read nor written.
struct StoreDamage {
  std::string from;
  std::string to;
  bool is_unopenable = false;
  bool is_read_error = false;  // the bytes are intact
  bool is_passing = false;     // it ends by itself

  bool covers(std::string_view key) const { return key >= from && key < to; }
};

struct CheckpointFaults {
  Duration record_cost{};
  std::uint64_t cut_per_million = 200'000;
};

class SimStore : public MemoryStore {
 public:
  SimStore(Random& random, Stopwatch& watch, const CheckpointFaults& faults, ReadCosts& read_costs)
      : random_(random),
        watch_(watch),
        faults_(faults),
        read_costs_(read_costs),
        cache_(std::make_shared<SimPageCache>(random, watch, read_costs)) {}

  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes = SIZE_MAX) override {
    if (damage_ && damage_->covers(key)) return meet_damage();
    if (key != kSlotsKey && key != kEpochsKey) cache_->touch(key);  // those are read only when a role or the slots change
    return MemoryStore::get(key, most_bytes);
  }

  Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) override {
    if (damage_ && damage_->covers(key)) return meet_damage();
    cache_->touch(key);
    return MemoryStore::head_of(key, check);
  }

  using MemoryStore::scan;
  /// Costs no time: it serves only the few seeks when a role begins.
  Result<void> scan(std::string_view from, const Chooser& choose, const Visitor& visit) override {
    return scan_to_damage(from, true, choose, visit);
  }

  /// It takes three steps, so that other things happen meanwhile.
  Result<ScrubStep> scrub(std::string_view resume_at, ScrubReads) override {
    watch_.spent += 10ms;
    if (resume_at.size() < 2) return ScrubStep{std::string(resume_at) + '+'};
    if (damage_) return meet_damage();
    return ScrubStep{};
  }

  const std::optional<StoreDamage>& damage() const { return damage_; }
  void set_damage(std::optional<StoreDamage> damage) {
    damages_ += damage.has_value();
    damage_ = std::move(damage);
  }
  /// It is damaged, and was never damaged before.
  bool has_first_damage() const { return damage_ && damages_ == 1; }
  static Error damage_error() { return {Errc::corrupt, "store: a page is damaged"}; }
  Error meet_damage() const {
    if (damage_->is_read_error) on_failed_read_();
    return damage_error();
  }
  void on_failed_read(std::function<void()> callback) { on_failed_read_ = std::move(callback); }

  std::size_t prefetch(std::span<const std::string_view> keys, std::size_t, Uncached* missing, Check) override {
    for (const std::string_view key : keys) {
      if (missing != nullptr) is_cached(key, missing);
    }
    return 0;
  }

  Result<void> scan_cached(std::string_view from, bool is_up, const Chooser& choose, const Visitor& visit,
                           Uncached* missing) override {
    // Only when a copy is opened.
    if (from == kTransactionPrefix || from == kLeasePrefix) return scan(from, choose, visit);
    const auto guarded = [&](std::string_view key) {
      return is_cached(key, missing) ? choose(key) : Step::stop;
    };
    return scan_to_damage(from, is_up, guarded, visit);
  }

  Result<void> scan_expiries(const Expiry& after, const ExpiryVisitor& visit, Uncached* missing) override {
    const auto guarded = [&](std::uint64_t at_ms, std::string_view key) {
      return is_cached(std::to_string(at_ms), missing) && visit(at_ms, key);
    };
    return MemoryStore::scan_expiries(after, guarded, nullptr);
  }

  void mount(std::shared_ptr<Volume> volume) { volume_ = std::move(volume); }
  std::uint64_t room() const override { return disk_level().room; }
  DiskLevel disk_level() const override {
    return volume_ ? DiskLevel::of(volume_->free_bytes(), volume_->capacity) : DiskLevel{};
  }
  std::uint64_t reusable_bytes() const override { return volume_ ? 0 : MemoryStore::reusable_bytes(); }

  Position reached() const override { return std::max(reached_, applied()); }

  Result<void> write(const Memtable& memtable, Position applied) override {
    watch_.spent += faults_.record_cost * static_cast<std::int64_t>(memtable.size());
    if (damage_) {
      const auto at = memtable.seek(damage_->from);
      if (!at.at_end() && damage_->covers(at.key())) return meet_damage();
    }
    if (volume_ && !make_room_for(memtable, applied))
      return Error{Errc::disk_full, "store: the disk is full"};
    // A full disk would make a damaged primary trim the log that its replicas need.
    if (damage_ || !random_.chance(faults_.cut_per_million)) return MemoryStore::write(memtable, applied);
    Memtable part;
    std::uint64_t left = random_.below(memtable.size() + 1);
    for (auto at = memtable.seek(); left > 0 && !at.at_end(); at.next(), --left)
      part.set(at.key(), at.record());
    part.seal();
    reached_ = std::max(reached_, applied);
    const auto written = MemoryStore::write(part, MemoryStore::applied());
    DKV_ASSERT(written.has_value());
    return Error{Errc::disk_full, "store: the disk is full: a checkpoint was cut short"};
  }

  Result<void> begin_import(Position at) override {
    if (damage_) return meet_damage();
    reached_ = at;
    return MemoryStore::begin_import(at);
  }

  /// Of what it holds now, an import that is under way included.
  std::shared_ptr<SimStore> copy() {
    auto made = std::make_shared<SimStore>(random_, watch_, faults_, read_costs_);
    const auto progress = importing();
    auto filled = made->MemoryStore::begin_import(applied());
    if (!progress || progress->begun) {
      std::vector<RecordView> records;
      const auto add = [&](const RecordView& record) {
        records.push_back(record);
        return true;
      };
      // The copy has no damage.
      filled = MemoryStore::scan_cached(
          "", true, [](std::string_view) { return Step::show; }, add, nullptr);
      DKV_ASSERT(filled.has_value());
      filled = made->MemoryStore::import(records, progress ? progress->next_key : "",
                                         progress ? std::max(progress->until, applied()) : applied());
    }
    DKV_ASSERT(filled.has_value());
    made->reached_ = reached_;
    return made;
  }

 private:
  /// Writes the removals, as LmdbStore does first. False if the other records do not fit then.
  bool make_room_for(const Memtable& memtable, Position applied) {
    Memtable removals;
    std::uint64_t needed = 0;
    for (auto at = memtable.seek(); !at.at_end(); at.next()) {
      if (at.record().removed) {
        removals.set(at.key(), at.record());
      } else {
        needed += at.key().size() + at.record().value.size();
      }
    }
    removals.seal();
    reached_ = std::max(reached_, applied);
    const bool fits = MemoryStore::write(removals, MemoryStore::applied()) && needed <= volume_->free_bytes();
    volume_->failed_writes += !fits;
    return fits;
  }

  /// Succeeds only if the caller stops before the damaged range.
  Result<void> scan_to_damage(std::string_view from, bool is_up, const Chooser& choose,
                              const Visitor& visit) {
    const bool is_past = damage_ && (is_up ? from >= damage_->to : !from.empty() && from <= damage_->from);
    if (!damage_ || is_past) return MemoryStore::scan_cached(from, is_up, choose, visit, nullptr);
    bool is_stopped = false;
    const auto guarded_choose = [&](std::string_view key) {
      if (is_up ? key >= damage_->from : key < damage_->to) return Step::stop;
      const Step step = choose(key);
      is_stopped = step == Step::stop;
      return step;
    };
    const auto guarded_visit = [&](const RecordView& record) {
      is_stopped = !visit(record);
      return !is_stopped;
    };
    auto scanned = MemoryStore::scan_cached(from, is_up, guarded_choose, guarded_visit, nullptr);
    return is_stopped ? scanned : meet_damage();
  }

  bool is_cached(std::string_view key, Uncached* missing) {
    if (missing == nullptr) cache_->touch(key);
    if (missing == nullptr || cache_->has(key)) return true;
    missing->file = cache_;
    missing->needed.push_back(SimPageCache::page_of(key));
    return false;
  }

  Random& random_;
  Stopwatch& watch_;
  const CheckpointFaults& faults_;
  ReadCosts& read_costs_;
  std::shared_ptr<SimPageCache> cache_;
  std::shared_ptr<Volume> volume_;
  Position reached_;
  std::optional<StoreDamage> damage_;
  int damages_ = 0;
  std::function<void()> on_failed_read_;
};

}  // namespace dkv::sim
