#include "actors/store/lmdb/space/space.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <filesystem>
#include <malloc.h>
#include <span>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/compression/record_sample.hpp"
#include "actors/store/lmdb/compression/value_sample.hpp"
#include "actors/store/lmdb/space/live_bytes.hpp"

namespace dkv::lmdb {

namespace {

constexpr std::uint64_t kSpaceMiB = std::uint64_t{1} << 20;
// A compaction leaves as much room for clients as it takes itself, between these bounds.
constexpr std::uint64_t kLeastRoomForClients = kSpaceMiB;
constexpr std::uint64_t kMostRoomForClients = 256 * kSpaceMiB;
// Unmapping or freeing a large file in one call would stall other threads' page faults and syncs.
constexpr std::uint64_t kReleasedBytesPerCall = 64 * kSpaceMiB;
constexpr std::size_t kKeptDirtyBytes = 4 * kSpaceMiB;

Error import_under_way() { return {Errc::unavailable, "the replica is receiving a snapshot"}; }

std::uint64_t data_file_bytes(const std::string& folder) {
  std::error_code missing;
  const std::uint64_t size = std::filesystem::file_size(folder + "/data.mdb", missing);
  return missing ? 0 : size;
}

/// Leaves little for munmap() to do. The pages stay in the page cache.
void unmap_pages(std::span<char> map, std::uint64_t file_bytes) {
  const std::uint64_t end = std::min<std::uint64_t>(map.size(), file_bytes);
  for (std::uint64_t at = 0; at < end; at += kReleasedBytesPerCall)
    ::madvise(&map[at], std::min(kReleasedBytesPerCall, end - at), MADV_DONTNEED);
}

RecordGrowth estimate_growth(const Environment& env, const Dictionary& dictionary) {
  struct Sums {
    double now = 0;
    double then = 0;
    double growth() const { return now > 0 ? then / now : 1; }
  };
  Sums small;
  Sums large;
  RecordEncoder encoder(false, &dictionary);
  sample_for_estimate(env, [&](const SampledRecord& one) {
    const std::size_t then =
        one.value.empty() ? one.footprint
                          : plain_footprint(one.key.size(), one.value.size(), env.page_bytes()) -
                                encoder.encode({one.key, {}, one.value, 0}).saved_bytes(env.page_bytes());
    Sums& sums = one.is_large ? large : small;
    sums.now += one.weight * static_cast<double>(one.footprint);
    sums.then += one.weight * static_cast<double>(then);
  });
  return {small.growth(), large.growth()};
}

}  // namespace

Space::Space(Environment& env, const std::optional<Import>& import, const RewriteOptions& options)
    : env_(env), import_(import), options_(options), new_folder_(env.folder() + "/compacting") {
  remove_new_file();
}

void Space::remove_new_file() {
  rewrite_.reset();
  std::error_code ignored;  // the next compaction tries again
  std::filesystem::remove_all(new_folder_, ignored);
}

StoreSizes Space::measure() {
  const std::uint64_t allocated = data_file_bytes(env_.folder());
  live_bytes_ = env_.get() == nullptr ? allocated
                                      : std::min(allocated, estimate_live_bytes(env_.get(), *env_.latest()));
  return {live_bytes_,
          allocated,
          import_.has_value(),
          !env_.can_punch() && env_.is_room_scarce(),
          env_.latest() ? env_.latest()->saved_bytes() : 0,
          env_.compresses()};
}

Space::Conversion Space::plan_conversion(bool compresses) {
  const StoreSizes sizes = measure();
  if (!compresses || !env_.latest()) return {nullptr, sizes.live + sizes.saved};
  ValueSample sample;
  sample.add_stored(env_);
  DictionaryPtr dictionary = sample.train();
  const auto live_after = [&](const RecordGrowth& growth) {
    return static_cast<double>(estimate_live_bytes(env_.get(), *env_.latest(), growth));
  };
  const double growth = live_after(estimate_growth(env_, *dictionary)) / live_after({});
  return {std::move(dictionary), static_cast<std::uint64_t>(growth * static_cast<double>(sizes.live))};
}

std::uint64_t Space::estimate_compressed() { return plan_conversion(true).live_bytes; }

Result<void> Space::check_room() const {
  const auto expected = static_cast<std::uint64_t>(growth_ * static_cast<double>(live_bytes_));
  const std::uint64_t needed = expected - std::min<std::uint64_t>(expected, compacted_bytes_) +
                               std::clamp(expected, kLeastRoomForClients, kMostRoomForClients);
  // Without holes, nothing else returns space. So it may borrow most of the reserve.
  const std::uint64_t room = env_.can_punch() ? env_.room() : env_.free_disk_bytes() / 4 * 3;
  if (needed <= room) return {};
  const std::uint64_t lacking_mib = (needed - room + kSpaceMiB - 1) / kSpaceMiB;
  return Error{Errc::disk_full, "not enough disk space for a copy of the live data: free at least " +
                                    std::to_string(lacking_mib) + " MiB more, or delete keys"};
}

Result<void> Space::begin_compaction() {
  cancel_compaction();
  if (import_) return import_under_way();
  // This also reopens a store that the last compaction has left closed.
  if (auto opened = env_.attempt([] { return Result<void>{}; }); !opened) return opened;
  compresses_ = env_.compresses();
  Conversion conversion = plan_conversion(compresses_);
  growth_ = static_cast<double>(conversion.live_bytes) /
            static_cast<double>(std::max<std::uint64_t>(live_bytes_, 1));
  if (growth_ > 1 && !check_room()) {  // the free pages can still be returned
    conversion.dictionary = env_.latest()->dictionary();
    growth_ = 1;
  }
  if (auto room = check_room(); !room) return room;
  if (::mkdir(new_folder_.c_str(), 0750) != 0) return system_error(errno, "cannot create", new_folder_);
  auto opened = rewrite_.emplace(env_, new_folder_, options_).open(conversion.dictionary);
  if (!opened) remove_new_file();
  return opened;
}

Result<bool> Space::continue_compaction() {
  if (rewrite_) {
    const auto rewritten = rewrite_some();
    if (rewritten) return false;
    failure_ = rewritten.error();
  }
  if (!failure_ && !shrink_old_file()) return false;
  const std::optional<Error> failed = failure_;
  cancel_compaction();
  if (failed) return *failed;
  return true;
}

void Space::cancel_compaction() {
  remove_new_file();
  failure_.reset();
  old_file_.close();
  compacted_bytes_ = 0;
}

void Space::abandon(const Error& why) {
  if (!rewrite_) return;
  remove_new_file();
  failure_ = why;
}

void Space::on_import() { abandon(import_under_way()); }

/// A failed checkpoint may have written some of its records, and may need the room.
void Space::on_checkpoint(const Memtable& memtable, const Result<void>& written) {
  repacker_.on_checkpoint(memtable);
  most_dirty_bytes_ = std::max(most_dirty_bytes_, memtable.bytes() + memtable.size() * env_.page_bytes());
  if (!rewrite_) return;
  if (const auto followed = written ? rewrite_->follow(memtable) : written; !followed)
    abandon(followed.error());
}

Result<void> Space::rewrite_some() {
  if (compresses_ != env_.compresses()) return begin_compaction();
  if (auto room = check_room(); !room) return room;
  const auto is_complete = rewrite_->step();
  if (!is_complete) return is_complete.error();
  compacted_bytes_ = data_file_bytes(new_folder_);
  return *is_complete ? replace_file() : Result<void>{};
}

/// The reader moves first, so that it never waits for the rename. No write comes in between.
Result<void> Space::replace_file() {
  const std::string path = env_.folder() + "/data.mdb";
  Descriptor old_file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  const std::span<char> old_map = env_.trees().map.bytes();
  if (!env_.exchange(rewrite_->environment())) return {};  // the next step tries again
  unmap_pages(old_map, data_file_bytes(env_.folder()));
  rewrite_.reset();
  most_dirty_bytes_ = 0;
  ::malloc_trim(0);
  for (const std::string name : {"/data.mdb", "/lock.mdb"}) {
    if (std::rename((new_folder_ + name).c_str(), (env_.folder() + name).c_str()) == 0) continue;
    const Error failed = system_error(errno, "cannot rename", new_folder_ + name);
    // This opens whichever file has the name now, and makes that name durable before the next write.
    const auto reopened = env_.reopen();
    return reopened ? failed : reopened;
  }
  remove_new_file();
  is_name_unsynced_ = true;
  if (auto synced = sync_name(); !synced) return synced;
  old_file_ = std::move(old_file);
  return {};
}

/// Reads go on meanwhile, because both files hold the same records.
Result<void> Space::sync_name() {
  if (!is_name_unsynced_) return {};
  auto synced = sync_folder(env_.folder());
  is_name_unsynced_ = !synced;
  if (synced) env_.copy_dictionary();
  return synced;
}

/// True when nothing is left. A file that still has a name, such as a hard link, stays as it is.
bool Space::shrink_old_file() {
  struct stat about {};
  if (::fstat(old_file_.get(), &about) != 0 || about.st_nlink != 0) return true;
  const off_t rest = std::max<off_t>(0, about.st_size - static_cast<off_t>(kReleasedBytesPerCall));
  return ::ftruncate(old_file_.get(), rest) != 0 || rest == 0;
}

Result<void> Space::release_free_pages() {
  return is_name_unsynced_ ? Result<void>{} : env_.release_free_pages();
}

Result<bool> Space::repack() { return is_name_unsynced_ || rewrite_ || import_ ? false : repacker_.step(); }

/// LMDB keeps the memory of dirty pages until the environment is closed. The reader must not wait for that,
/// so it moves to a second environment on the same file.
///
/// lmdb.h forbids opening a file twice in a process, because of the lock file: the second open would reset
/// its table of readers, and a close would drop the process's locks on it. So the second environment gets a
/// new lock file. Neither then knows the other's readers, which is safe because nothing is written while both
/// are open: this is the only writer's thread, and the data folder's lock keeps other processes out.
void Space::release_memory() {
  const std::uint64_t allocated = data_file_bytes(env_.folder());
  if (std::min<std::uint64_t>(most_dirty_bytes_, allocated) <= kKeptDirtyBytes || rewrite_ || import_ ||
      env_.get() == nullptr || env_.room() < kLeastRoomForClients || !env_.refresh())
    return;
  if (::unlink((env_.folder() + "/lock.mdb").c_str()) != 0 && errno != ENOENT) return;
  {
    Environment other(env_.folder(), options_.library, options_.min_map_bytes,
                      [](MDB_txn*) { return Result<void>{}; });
    if (!other.open()) return;
    const std::span<char> old_map = env_.trees().map.bytes();
    if (!env_.exchange(other)) return;
    unmap_pages(old_map, allocated);
  }
  most_dirty_bytes_ = 0;
  ::malloc_trim(0);
}

}  // namespace dkv::lmdb
