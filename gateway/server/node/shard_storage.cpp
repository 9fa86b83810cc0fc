#include "gateway/server/node/shard_storage.hpp"

#include <algorithm>
#include <filesystem>

#include "actors/log/log.hpp"
#include "actors/log/log_segment.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/common/folder/delete_copy.hpp"
#include "gateway/common/folder/log_folder.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {

/// Empty, or which part of a shard's folder is missing while another is there. A folder in which nothing was
/// ever written lacks nothing, nor does one whose log reaches back to the beginning: a store is made from
/// that.
Result<std::string> missing_part(const DataFolder::ShardFolder& folder, ShardId shard) {
  std::error_code code;
  if (!std::filesystem::exists(folder.log, code)) return std::string();
  auto disk = std::make_unique<PosixDisk>(folder.log);
  const auto files = disk->list();
  if (!files) return files.error();
  const bool has_log = std::any_of(files->begin(), files->end(),
                                   [](const std::string& name) { return segment_number(name) != 0; });
  if (!std::filesystem::exists(folder.store + "/data.mdb", code)) {
    if (code) return system_error(code.value(), "cannot examine", folder.store);
    if (!has_log) return std::string(files->empty() ? "" : "its log and its store are");
    LogOptions options;
    options.shard = shard;
    const auto opened = Log(std::move(disk), options).open(Position{});
    return std::string(!opened && opened.error().code == Errc::corrupt ? "its store is" : "");
  }
  if (has_log) return std::string();
  if (std::ranges::count(*files, LogFolder::kMarkerFile) != 0) return std::string("its log is");
  const auto store = LmdbStore::open(folder.store, shard);
  if (!store) return store.error();
  return std::string((*store)->reached() == Position{} ? "" : "its log is");
}

/// A crash while the folder was being created leaves only this much.
bool holds_only_incarnation(const std::string& folder) {
  std::error_code code;
  for (std::filesystem::recursive_directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    if (!name.starts_with(DataFolder::kIncarnationFile) && name != "store" && name != "lock.mdb")
      return false;
  }
  return !code;
}

Result<MemberStorage> open(const DataFolder& data, const ShardInfo& shard,
                           const std::function<void(LogLevel, std::string_view)>& say,
                           const LmdbOptions& options) {
  // LMDB would map it, and the node would exit. It holds nothing that outlasts the process.
  const std::string lock_file = data.shard_paths(shard.name).store + "/lock.mdb";
  if (std::error_code code; !read_small_file(lock_file) && std::filesystem::remove(lock_file, code))
    say(LogLevel::warning, lock_file + " was unreadable, and is created again");
  const auto missing = missing_part(data.shard_paths(shard.name), shard.id);
  if (!missing) return missing.error();
  if (!missing->empty() && holds_only_incarnation(data.shard_paths(shard.name).log)) {
    if (auto deleted = delete_copy(data.shard_paths(shard.name).log); !deleted) return deleted.error();
    say(LogLevel::warning, "shard " + shard.name + ": its folder has no log and no store; it restarts empty");
  } else if (!missing->empty()) {
    const auto aside = data.set_aside(shard.name);
    if (!aside) return aside.error();
    say(LogLevel::error, "shard " + shard.name + ": " + *missing +
                             " missing from the data folder; the remaining files were moved to " + *aside +
                             ", and this replica restarts empty");
  }
  auto folder = data.shard_folder(shard.name);
  if (!folder) return folder.error();
  auto store = LmdbStore::open(folder->store, shard.id, options);
  if (!store) return store.error();
  return MemberStorage{std::make_unique<LogFolder>(folder->log), std::move(*store), folder->incarnation};
}

}  // namespace

Result<MemberStorage> open_shard_storage(const DataFolder& data, const ShardInfo& shard,
                                         const std::function<void(LogLevel, std::string_view)>& say,
                                         const LmdbOptions& options) {
  auto storage = open(data, shard, say, options);
  if (storage || storage.error().code != Errc::in_use) return storage;
  // The log's headers have checksums. If they name this shard, so should the store.
  const auto logged = logged_shard(data, shard.name);
  if (logged == shard.id) return Error{Errc::corrupt, storage.error().message};
  if (shard.since == 0) return storage;
  if (!logged) {  // a flipped bit in the store could feign another shard
    const auto aside = data.set_aside(shard.name);
    if (!aside) return aside.error();
    say(LogLevel::error, "shard " + shard.name + ": its store names another shard; the files were moved to " +
                             *aside + ", and this replica restarts empty");
    return open(data, shard, say, options);
  }
  // Another shard had this one's name, and was removed while this node was away.
  if (auto aside = data.set_aside(shard.name, DataFolder::kFormerPrefix); !aside) return aside.error();
  return open(data, shard, say, options);
}

std::optional<ShardId> logged_shard(const DataFolder& data, const std::string& name) {
  PosixDisk disk(data.shard_paths(name).log);
  const auto files = disk.list();
  if (!files) return std::nullopt;
  for (const std::string& file_name : *files) {
    if (segment_number(file_name) == 0) continue;
    const auto file = disk.open(file_name, false);
    if (!file) continue;
    const auto bytes = (*file)->read(0, kSegmentHeaderBytes);
    if (!bytes) continue;
    if (const auto header = decode_segment_header(*bytes)) return header->shard;
  }
  return std::nullopt;
}

}  // namespace dkv
