#include "gateway/recovery/salvage/salvage.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <filesystem>
#include <memory>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/common/folder/clock_files.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "gateway/recovery/salvage/store_builder.hpp"
#include "messages/reserved/values.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

namespace fs = std::filesystem;

/// Further than any replica, watch or backup can be ahead of what was readable.
constexpr std::uint64_t kSkippedEvents = std::uint64_t{1} << 32;

Result<void> check_room(const SalvageJob& job) {
  const std::uint64_t needed = job.report.store.file_bytes + job.report.log.bytes;
  std::error_code code;
  const fs::space_info space = fs::space(job.data.path(), code);
  if (code || space.capacity == 0 || space.available >= needed) return {};
  return Error{Errc::disk_full, "salvaging shard " + job.report.name + " may need " +
                                    std::to_string((needed >> 20) + 1) + " MiB, but " + job.data.path() +
                                    " has " + std::to_string(space.available >> 20) +
                                    " MiB free. Free some space, or copy the folder to a larger disk"};
}

/// Reserved keys are not for users: a range that lies among them is only noted.
void name_lost_ranges(const std::vector<LostRange>& lost, Salvaged& result) {
  for (const LostRange& range : lost) {
    if ((!range.after || *range.after < kReservedEnd) && (!range.before || *range.before > kReservedPrefix))
      result.has_lost_reserved = true;
    const bool ends_in_reserved = range.before && is_reserved(*range.before);
    if (ends_in_reserved && range.after && is_reserved(*range.after)) continue;
    result.lost_ranges.push_back({range.after, ends_in_reserved ? std::nullopt : range.before});
  }
}

Result<void> build_store(const SalvageJob& job, ShardId shard, const std::string& folder, Salvaged& result) {
  const auto store = LmdbStore::open(folder, shard);
  if (!store) return store.error();
  // Plain values might not fit where compressed ones did.
  PosixDisk damaged(job.data.shard_paths(job.report.name).store, PosixDisk::Access::read_only);
  (*store)->set_compression(!job.report.store.dictionary.empty() || lmdb::read_dictionary_file(damaged));
  StoreBuilder builder(**store, job.progress);
  const auto take = [&](std::string_view key, const Record& record) {
    if (key != kSlotsKey || record.removed) return builder.set(key, record);
    // The next primary then searches for records of other shards, whose removal may be lost.
    const SlotsNote old = SlotsNote::of(record.value);
    const std::string note = SlotsNote{"", old.moved_by, old.last_move}.text();
    builder.set(key, {record.version, false, note});
  };
  auto merged = merge_copies(job.data.shard_paths(job.report.name).log, job.others, take);
  if (!merged) return merged.error();
  result.lost_events = std::move(merged->lost_events);
  result.unmatched = std::move(merged->unmatched);
  name_lost_ranges(merged->lost_ranges, result);
  // With the newest epoch, no other replica has a longer log.
  const Epoch epoch = std::max(merged->end.epoch, job.shard != nullptr ? job.shard->epoch : Epoch{});
  // Random, so that two salvaged replicas never seem to hold the same.
  const std::uint64_t skipped = kSkippedEvents + random_number() % kSkippedEvents;
  result.position = {epoch, Seq{merged->end.seq.value + skipped}};
  if (auto finished = builder.finish(result.position); !finished) return finished;
  result.records = (*store)->records();
  (*store)->end_batch();
  return sync_folder(folder);
}

Result<void> build_log(ShardId shard, const std::string& folder, Position at) {
  Log log(std::make_unique<PosixDisk>(folder), {.shard = shard, .salt = random_number()});
  if (auto reset = log.reset(at); !reset) return reset;
  return log.seal();
}

/// The register trusts a replica by its incarnation, and also knows one that is lost.
Result<void> copy_small_files(const SalvageJob& job, const std::string& folder) {
  const std::string old = job.data.shard_paths(job.report.name).log;
  for (const auto& [name, format] : {std::pair{DataFolder::kIncarnationFile, &kIncarnationFormat},
                                     std::pair{DataFolder::kClockFile, &kClockFormat}}) {
    auto found = read_protected(old + "/" + name, *format);
    if (!found) return found.error();
    if (found->state == ProtectedFile::State::lost) found->text.reset();
    const MemberFolder* known = job.shard != nullptr ? folder_of(*job.shard, job.node) : nullptr;
    if (!found->text && format == &kIncarnationFormat && known != nullptr)
      found->text = incarnation_text(known->incarnation);
    if (!found->text) continue;
    if (auto written = write_protected(folder + "/" + name, *found->text); !written) return written;
  }
  return {};
}

Result<void> build_replica(const SalvageJob& job, ShardId shard, const std::string& folder,
                           Salvaged& result) {
  std::error_code code;
  fs::create_directories(folder + "/store", code);
  if (code) return system_error(code.value(), "cannot create folder", folder);
  if (auto built = build_store(job, shard, folder + "/store", result); !built) return built;
  if (auto built = build_log(shard, folder, result.position); !built) return built;
  if (auto copied = copy_small_files(job, folder); !copied) return copied;
  if (job.shard == nullptr || !job.shard->replicas.empty()) {
    if (auto marked = write_small_file(folder + "/" + kSalvagedFile, ""); !marked) return marked;
  }
  return write_small_file(folder + "/" + kSalvageReport, job.describe(result));
}

Result<void> rename_folder(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return system_error(errno, "cannot rename", from);
  return sync_folder(fs::path(to).parent_path());
}

/// The damaged files never get the name `built`, which the next run deletes.
Result<void> swap_in(const std::string& built, const std::string& replica, const std::string& originals) {
  if (auto renamed = rename_folder(built, originals); !renamed) return renamed;
  if (::renameat2(AT_FDCWD, originals.c_str(), AT_FDCWD, replica.c_str(), RENAME_EXCHANGE) == 0)
    return sync_folder(fs::path(replica).parent_path());
  const int code = errno;
  if (auto renamed = rename_folder(originals, built); !renamed) return renamed;
  if (code != EINVAL && code != ENOSYS) return system_error(code, "cannot replace", replica);
  // This file system cannot exchange two names in one step.
  if (auto renamed = rename_folder(replica, originals); !renamed) return renamed;
  return rename_folder(built, replica);
}

/// Salvage is often run as root, and the node is not.
void give_to_owner(const std::string& folder, const std::string& like) {
  struct stat about {};
  if (::geteuid() != 0 || ::stat(like.c_str(), &about) != 0) return;
  const auto give = [&](const fs::path& path) {
    [[maybe_unused]] const int failed = ::lchown(path.c_str(), about.st_uid, about.st_gid);
  };
  std::error_code code;
  for (fs::recursive_directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code))
    give(entry->path());
  give(folder);
}

}  // namespace

Result<Salvaged> salvage(const SalvageJob& job) {
  const std::string& name = job.report.name;
  const auto shard = job.report.log.shard   ? job.report.log.shard
                     : job.shard != nullptr ? std::optional(job.shard->id)
                                            : job.report.store.shard;
  if (!shard)
    return Error{Errc::corrupt, "no readable file says which shard " + name + " is; nothing was changed"};
  const std::string built = job.data.path() + "/salvaging-" + name;
  const std::string replica = job.data.shard_paths(name).log;
  std::error_code code;
  fs::remove_all(built, code);
  if (code) return system_error(code.value(), "cannot remove", built);
  if (auto room = check_room(job); !room) return room.error();
  Salvaged result;
  for (int number = 1; result.originals.empty() || fs::exists(result.originals, code); ++number)
    result.originals = job.data.path() + "/salvaged-" + name + "-" + std::to_string(number);
  if (auto done = build_replica(job, *shard, built, result); !done) {
    fs::remove_all(built, code);
    return done.error();
  }
  give_to_owner(built, replica);
  if (auto swapped = swap_in(built, replica, result.originals); !swapped) return swapped.error();
  return result;
}

}  // namespace dkv
