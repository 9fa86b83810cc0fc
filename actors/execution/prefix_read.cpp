#include "actors/execution/prefix_read.hpp"

#include <array>
#include <endian.h>
#include <xxhash.h>

#include "actors/execution/working_set.hpp"
#include "actors/store/scan_page.hpp"
#include "messages/scan.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// One batch deletes about this many expired records. Then it fails, and its retry continues.
constexpr std::size_t kMaxExpiredPerBatch = 20'000;
/// Likewise one read passes about this many removed keys, in some 10 ms. Its retry skips them: see
/// EmptyRanges.
constexpr std::uint64_t kMaxWorkPerPrefix = 150'000 * CopyRecords::kWorkPerScannedKey;

Position etag_of_item(const rpc::ScanItem& item) {
  const std::array version{htole64(item.version.epoch.value), htole64(item.version.seq.value)};
  const XXH128_hash_t hash =
      XXH3_128bits_withSeed(item.key.data(), item.key.size(), XXH3_64bits(version.data(), sizeof version));
  return {Epoch{hash.high64}, Seq{hash.low64}};
}

OperationResult prefix_too_large() {
  return OperationResult::failed(
      Errc::too_large, "the prefix holds more than 1,000 keys or 4 MiB; use a longer prefix, or a scan");
}

}  // namespace

Position add_etags(Position a, Position b) {
  const std::uint64_t low = a.seq.value + b.seq.value;
  return {Epoch{a.epoch.value + b.epoch.value + (low < a.seq.value ? 1 : 0)}, Seq{low}};
}

OperationResult read_prefix(const Operation& operation, PrimaryState& state, Journal& journal,
                            Seq head_before, TimePoint now, DiskWait* wait, Effects& out) {
  const std::string prefix(operation.key);
  rpc::Scan scan{.shard = state.self.shard, .from = prefix, .to = behind_prefix(prefix)};
  scan.with_types = operation.code == OpCode::get;
  scan.keys_only = scan.with_sizes = operation.code == OpCode::check;
  const auto is_owned = records_of(*state.topology, state.self.shard);
  std::vector<rpc::ScanItem> items;
  Position etag;
  std::size_t bytes = 0;
  const std::uint64_t max_work = state.copy.records().work() + kMaxWorkPerPrefix;
  while (state.head.seq.value - head_before.value < kMaxExpiredPerBatch &&
         state.copy.records().work() < max_work) {
    std::vector<std::string> expired;
    auto page = scan_page(state.copy, scan, now, &expired, is_owned, wait);
    if (wait != nullptr && wait->is_pending()) return OperationResult::failed(Errc::unavailable, {});
    if (!page) return failed_result(page.error());
    if (const auto error = expired.empty() ? std::nullopt : journal.backpressure())
      return failed_result(*error);
    for (const std::string& key : expired) journal.append(state.expiry_of(key), out);
    for (rpc::ScanItem& item : page->items) {
      etag = add_etags(etag, etag_of_item(item));
      bytes += item.key.size() + (scan.with_sizes ? std::stoull(item.value) : item.value.size());
      items.push_back(std::move(item));
    }
    if (items.size() > kMaxPrefixKeys || bytes > kMaxTransactionBytes) return prefix_too_large();
    if (page->ended) return prefix_result(operation, items, etag);
    scan.from = std::move(page->next);
  }
  return OperationResult::failed(Errc::unavailable, "the prefix has many expired or deleted keys; retry");
}

OperationResult prefix_result(const Operation& operation, const std::vector<rpc::ScanItem>& items,
                              Position etag) {
  if (items.size() > kMaxPrefixKeys) return prefix_too_large();
  OperationResult result;
  result.version = etag;
  if (operation.code == OpCode::get) result.value = rpc::encode_items(items);
  return result.value.size() > kMaxTransactionBytes ? prefix_too_large() : result;
}

OperationResult compare_etag(const Operation& operation, OperationResult result) {
  if (operation.code == OpCode::check && result.code == Errc::ok &&
      result.version != operation.condition.version) {
    result.code = Errc::condition_failed;
    result.message = "the keys under the prefix have changed";
  }
  return result;
}

}  // namespace dkv
