#include "gateway/cli/data/snapshot_entry.hpp"

#include <string_view>
#include <utility>
#include <vector>

#include "gateway/cli/data/key_reads.hpp"

namespace dkv::cli {

SnapshotEntry SnapshotEntry::of(WatchEvent change) {
  return {{std::move(change.key), change.version, std::move(change.value), change.ttl_ms,
           std::move(change.content_type)},
          change.kind == WatchEvent::Kind::put ? State::present : State::deleted};
}

Result<LeaseMarks> mark_leases(Client& client, std::span<SnapshotEntry> entries, const QueueRule& queues,
                               std::chrono::milliseconds patience) {
  std::vector<SnapshotEntry*> candidates;
  std::vector<std::string_view> keys;
  for (SnapshotEntry& entry : entries) {
    const bool has_ttl_of_a_lease = entry.item.ttl_ms >= kMinLeaseMs && entry.item.ttl_ms <= kMaxLeaseMs;
    if (!has_ttl_of_a_lease || queues.spares(entry.item.key)) continue;
    candidates.push_back(&entry);
    keys.emplace_back(entry.item.key);
  }
  LeaseMarks marks = LeaseMarks::complete;
  const auto mark = [&](std::size_t i, OperationResult& found) -> Result<void> {
    if (!is_answer(found.code)) return key_read_error(keys[i], found);
    if (found.code == Errc::not_found) marks = LeaseMarks::incomplete;
    if (!found.lease().empty()) candidates[i]->state = SnapshotEntry::State::leased;
    return {};
  };
  if (auto read = read_keys(client, keys, patience, mark, needs_no_value); !read) return read.error();
  return marks;
}

}  // namespace dkv::cli
