#include "messages/admin/top.hpp"

#include <algorithm>

#include "messages/codec/fields.hpp"

namespace dkv {

namespace {
constexpr std::size_t kMaxTopReportTokens = std::size_t{1} << 17;
}  // namespace

void list_fields(auto& io, Is<LoadRow> auto& m) {
  io(at_most(m.subject.key, kMaxKeyBytes), wire_name(m.subject.shard), wire_name(m.subject.user),
     wire_name(m.subject.client), m.load.reads, m.load.writes, m.load.read_bytes, m.load.written_bytes,
     m.load.largest_value);
}

void list_fields(auto& io, Is<NodeResources> auto& m) { io(m.cpu_ms, m.disk_bytes, m.disk_free_bytes); }

void list_fields(auto& io, Is<TopReport> auto& m) {
  io(m.resources, m.sampled_ms, at_most(m.shards, kAnyCount), at_most(m.clients, kAnyCount), m.has_keys,
     at_most(m.keys, kAnyCount), at_most(m.senders, kAnyCount));
}

void Load::add(const Load& other) {
  reads += other.reads;
  writes += other.writes;
  read_bytes += other.read_bytes;
  written_bytes += other.written_bytes;
  largest_value = std::max(largest_value, other.largest_value);
}

LoadRows busiest(LoadRows rows, std::size_t count) {
  std::ranges::stable_sort(rows, std::greater(), [](const LoadRow& row) { return row.load.operations(); });
  if (rows.size() <= count) return rows;
  std::vector<std::size_t> by_bytes(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i) by_bytes[i] = i;
  std::ranges::stable_sort(by_bytes, std::greater(), [&](std::size_t at) { return rows[at].load.bytes(); });
  by_bytes.resize(count);
  std::ranges::sort(by_bytes);
  std::size_t kept = count;
  for (const std::size_t at : by_bytes) {
    if (at >= count) std::swap(rows[kept++], rows[at]);
  }
  rows.resize(kept);
  return rows;
}

LoadRows busiest(const LoadTable& table, std::size_t count) {
  LoadRows rows;
  rows.reserve(table.size());
  for (const auto& [subject, load] : table) rows.push_back({subject, load});
  return busiest(std::move(rows), count);
}

LoadRows senders_of(const LoadTable& senders, const std::string& key) {
  LoadRows rows;
  for (auto at = senders.lower_bound({.key = key}); at != senders.end() && at->first.key == key; ++at)
    rows.push_back({at->first, at->second});
  return rows;
}

std::string encode(const TopReport& report) { return encode_fields(report); }

Result<TopReport> decode_top_report(std::string_view bytes) {
  return decode_fields<TopReport>(bytes, kMaxTopReportTokens,
                                  {Errc::internal, "the node's report of its traffic is malformed"});
}

}  // namespace dkv
