#include "gateway/recovery/salvage/unconfirmed.hpp"

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/time.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/recovery/salvage/copy_remains.hpp"
#include "gateway/recovery/salvage/store_builder.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/values.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace {

struct UnconfirmedSearch {
  std::vector<LostRange> lost;
  std::string originals;
  std::string current;  // the shard's folder
  std::string scratch;  // a folder for a store, because a lost range may not fit in memory
};

Result<void> collect_unconfirmed(const UnconfirmedSearch& search, const std::string& source, Store& store) {
  StoreBuilder builder(store, [](std::uint64_t) {});
  const auto is_lost = [&](std::string_view key) { return !is_reserved(key) && covers(search.lost, key); };
  const auto theirs = CopyRemains::read(source, [&](std::string_view key, const Record& record) {
    if (is_lost(key) || is_type_key(key) || record_kind(key) == RecordKind::marker) builder.set(key, record);
  });
  if (!theirs) return theirs.error();
  for (const std::string& folder : {search.originals, search.current}) {
    const auto ours = CopyRemains::read(folder, [&](std::string_view key, const Record& record) {
      if (is_lost(key)) builder.set(key, {record.version, true, {}});
    });
    if (!ours) return ours.error();
  }
  return builder.finish({});
}

/// Empty for a record that must not come back.
Result<std::string> unconfirmed_line(Store& store, const RecordView& record, std::uint64_t now_ms) {
  if (is_reserved(record.key) || (record.expires_ms != 0 && record.expires_ms <= now_ms))
    return std::string();
  const std::uint16_t slot = slot_of(record.key).value;
  const auto marker = store.get(marker_key(slot, record.key));
  const auto type = store.get(type_key(slot, record.key));
  if (!marker || !type) return marker ? type.error() : marker.error();
  if (*marker) return std::string();
  nlohmann::ordered_json line;
  set_bytes(line, "key", record.key);
  set_bytes(line, "value", record.value);
  if (*type && is_type_of((*type)->version, record.version)) set_bytes(line, "content_type", (*type)->value);
  if (record.expires_ms != 0) {
    line["ttl_ms"] = record.expires_ms - now_ms;
    line["ttl_from_ms"] = now_ms;
  }
  return line.dump() + "\n";
}

Result<void> write_unconfirmed(const UnconfirmedSearch& search, UnconfirmedRecords& result) {
  const auto opened = LmdbStore::open(search.scratch, ShardId{1});
  if (!opened) return opened.error();
  Store& store = **opened;
  if (auto collected = collect_unconfirmed(search, result.source, store); !collected) return collected;
  const std::uint64_t now_ms = dkv::in_ms(std::chrono::system_clock::now().time_since_epoch());
  std::ofstream file(result.file);
  std::error_code code;
  using std::filesystem::perms;
  std::filesystem::permissions(result.file, perms::owner_read | perms::owner_write, code);
  Result<std::string> line = std::string();
  auto scanned = store.scan("", [&](const RecordView& record) {
    line = unconfirmed_line(store, record, now_ms);
    if (line && !line->empty()) ++result.records;
    return line && (file << *line).good();
  });
  store.end_batch();
  file.close();
  if (!line) return line.error();
  if (!file) return system_error(errno, "cannot write", result.file);
  return scanned;
}

}  // namespace

Result<std::vector<UnconfirmedRecords>> export_unconfirmed(const DataFolder& data, const std::string& shard,
                                                           const std::string& originals,
                                                           const std::vector<std::string>& sources) {
  std::vector<UnconfirmedRecords> all;
  if (sources.empty()) return all;
  const auto damaged = CopyRemains::read(originals, [](std::string_view, const Record&) {});
  if (!damaged) return damaged.error();
  // A lost write may have created any key.
  const UnconfirmedSearch search{
      damaged->lost_events.empty() ? damaged->lost_ranges() : std::vector{LostRange{}}, originals,
      data.shard_paths(shard).log, data.path() + "/salvaging-" + shard};
  for (const std::string& source : sources) {
    std::error_code code;
    UnconfirmedRecords one{source, {}};
    for (int number = 1; one.file.empty() || std::filesystem::exists(one.file, code); ++number)
      one.file = originals + "/unconfirmed-" + std::to_string(number) + ".jsonl";
    std::filesystem::remove_all(search.scratch, code);
    if (!code) std::filesystem::create_directory(search.scratch, code);
    if (code) return system_error(code.value(), "cannot create folder", search.scratch);
    const auto written = write_unconfirmed(search, one);
    std::filesystem::remove_all(search.scratch, code);
    if (!written || one.records == 0) std::filesystem::remove(one.file, code);
    if (!written) return written.error();
    if (one.records > 0) all.push_back(std::move(one));
  }
  return all;
}

}  // namespace dkv
