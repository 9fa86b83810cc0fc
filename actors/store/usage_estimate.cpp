#include "actors/store/usage_estimate.hpp"

#include <algorithm>
#include <cmath>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {

// These limits keep an estimate near one millisecond. The next estimate samples mostly the same keys, so it
// gains from the pages that this one has missed.
constexpr std::size_t kSampledRecords = 4096;
constexpr std::size_t kSampledLookups = 128;
constexpr std::size_t kCountedReservedRecords = 4096;

/// What the memtables change, compared with the store.
struct Unwritten {
  double keys = 0;
  double bytes = 0;
  double replaced_keys = 0;  // of the store: overwritten or deleted
};

/// Skips the keys that `newer` also has.
void add_memtable(const Memtable& table, const Memtable* newer, Store& store, Uncached* missing,
                  Unwritten& sum) {
  const auto sample = table.sample(kSampledRecords);
  if (sample.empty()) return;
  const double weight = static_cast<double>(table.size()) / static_cast<double>(sample.size());
  const bool has_stored = store.records() > 0;
  double seen = 0;
  std::size_t tried = 0;
  double looked_up = 0;
  double stored = 0;
  for (const auto& [key, record] : sample) {
    if (is_reserved(key) || (newer != nullptr && newer->find(key) != nullptr)) continue;
    seen += weight;
    if (!record->removed) {
      sum.keys += weight;
      sum.bytes += weight * static_cast<double>(key.size() + record->value.size());
    }
    if (!has_stored || tried++ >= kSampledLookups) continue;
    if (missing != nullptr) {
      const std::size_t before = missing->needed.size();
      store.prefetch({&key, 1}, 0, missing);
      if (missing->needed.size() != before) continue;
    }
    ++looked_up;
    if (const auto head = store.head_of(key, Store::Check::header); head && *head) ++stored;
  }
  if (looked_up > 0) sum.replaced_keys += seen * stored / looked_up;
}

/// Reserved keys sort by slot. If there are many, the first slots stand for all.
double stored_reserved_records(Store& store, const SlotMap& slots, ShardId shard, Uncached* missing) {
  const std::size_t missed = missing != nullptr ? missing->needed.size() : 0;
  std::size_t count = 0;
  std::uint16_t last_slot = 0;
  const auto choose = [&](std::string_view key) {
    if (!is_reserved(key)) return Store::Step::stop;
    last_slot = slot_in(key);
    return ++count < kCountedReservedRecords ? Store::Step::skip : Store::Step::stop;
  };
  if (!store.scan_cached(
          kReservedPrefix, true, choose, [](const RecordView&) { return true; }, missing))
    return 0;
  const bool is_cut_short = missing != nullptr && missing->needed.size() != missed;
  if (count < kCountedReservedRecords && !is_cut_short) return static_cast<double>(count);
  const auto passed =
      std::count(slots.begin(), slots.begin() + std::min<std::size_t>(last_slot, slots.size()), shard);
  const auto owned = std::count(slots.begin(), slots.end(), shard);
  // On average, half of the last slot has been counted.
  return static_cast<double>(count) *
         std::max(1.0, static_cast<double>(owned) / (static_cast<double>(passed) + 0.5));
}

}  // namespace

ShardUsage estimate_usage(const Memtable& active, const Memtable* frozen, Store& store, const SlotMap& slots,
                          ShardId shard, Uncached* missing) {
  Unwritten unwritten;
  add_memtable(active, nullptr, store, missing, unwritten);
  if (frozen != nullptr) add_memtable(*frozen, &active, store, missing, unwritten);
  const double stored = std::max(
      0.0, static_cast<double>(store.records()) - stored_reserved_records(store, slots, shard, missing));
  const double kept = std::max(0.0, stored - unwritten.replaced_keys);
  const double kept_bytes = stored > 0 ? static_cast<double>(store.bytes()) * kept / stored : 0;
  return {.keys = static_cast<std::uint64_t>(std::llround(kept + unwritten.keys)),
          .bytes = static_cast<std::uint64_t>(std::llround(kept_bytes + unwritten.bytes))};
}

}  // namespace dkv
