#include "actors/store/lmdb/environment.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <fcntl.h>
#include <filesystem>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <tuple>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "actors/store/lmdb/format/foreign_format.hpp"
#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/handles.hpp"
#include "actors/store/lmdb/space/free_pages.hpp"

namespace dkv::lmdb {

namespace {

// A new map takes this part of the address space, so the 1,024 shards of the largest cluster take half.
constexpr std::uint64_t kAddressSpaceShare = 2048;
constexpr std::uint64_t kSmallestMapBytes = std::uint64_t{1} << 20;
// If the reader's batch takes longer, the map stays as it is and the caller retries its write later.
constexpr std::chrono::seconds kGrowthPatience{1};
constexpr unsigned kNamedDatabases = 8;
// A large checkpoint leaves this part of the reserve, so that deletes can still be logged.
constexpr std::uint64_t kLogFloorShare = 16;
// Fewer free pages are not worth an extra commit, which itself frees a few.
constexpr std::uint64_t kLeastReleasedPages = 16;
// Pages that a transaction frees become reusable two transactions later. So each may take only this part of
// the free space, but at least this many pages.
constexpr std::uint64_t kTransactionShare = 4;
constexpr std::uint64_t kLeastTransactionPages = 8;

struct DiskRoom {
  std::uint64_t free = UINT64_MAX;  // if unknown
  DiskLevel level;
  std::uint64_t writable = UINT64_MAX;
};

DiskRoom disk_room(const std::string& path) {
  struct statvfs about {};
  // ramfs, an unlimited tmpfs and some FUSE file systems report no size.
  if (::statvfs(path.c_str(), &about) != 0 || about.f_blocks == 0) return {};
  const std::uint64_t all = std::uint64_t{about.f_blocks} * about.f_frsize;
  // The blocks that the file system keeps for root never count as room, but root's checkpoints can use them.
  const std::uint64_t writable = ::geteuid() == 0 ? about.f_bfree : about.f_bavail;
  const std::uint64_t free = std::uint64_t{about.f_bavail} * about.f_frsize;
  return {free, DiskLevel::of(free, all), writable * about.f_frsize};
}

/// 64 GiB on x86-64, 256 MiB with 39 address bits.
std::size_t default_map_bytes() {
  // AT_RANDOM points into the initial stack, which is at the top of the address space.
  std::uint64_t space = std::bit_ceil(::getauxval(AT_RANDOM));
  rlimit limit{};
  if (::getrlimit(RLIMIT_AS, &limit) == 0) space = std::min<std::uint64_t>(space, limit.rlim_cur);
  return std::max(std::bit_floor(space / kAddressSpaceShare), kSmallestMapBytes);
}

/// The file's size plus room for the commit that opens it, or `least` if that is more.
std::size_t first_map_bytes(const std::string& folder, std::size_t least) {
  std::error_code missing;
  const std::uint64_t size = std::filesystem::file_size(folder + "/data.mdb", missing);
  return missing ? least : std::max<std::size_t>(least, (size / kSmallestMapBytes + 2) * kSmallestMapBytes);
}

/// Creates the file durably, or rewrites and syncs its meta pages. A failed or interrupted commit may have
/// left its meta page only in the page cache, marked clean. LMDB would trust it, and the log would be trimmed
/// to it. A damaged file stays untouched.
Result<void> settle_file(const std::string& folder, const lmdb_layout::Library& library) {
  const auto file = PosixDisk(folder).open("data.mdb", true);
  if (!file) return file.error();
  if ((*file)->size() > 0 && lmdb_layout::is_known(library)) {
    if (auto known = refuse_foreign_format(**file); !known) return known;
    if (auto sound = StoreOutline(**file).result(); !sound) return sound;
  }
  const auto head = (*file)->read(0, lmdb_layout::kFormatBytes);
  if (!head) return head.error();
  const auto metas = (*file)->read(0, lmdb_layout::meta_pages_bytes(*head));
  if (!metas) return metas.error();
  if (auto written = (*file)->write(0, {*metas}); !written) return written;
  return (*file)->sync();
}

/// LMDB writes its lock file through a map. On btrfs each write needs new space, so a full disk would raise
/// SIGBUS. Only an empty file can opt out of that; LMDB fills it again.
void keep_lock_file_in_place(const std::string& folder) {
  struct statfs about {};
  if (::statfs(folder.c_str(), &about) != 0 || static_cast<unsigned>(about.f_type) != BTRFS_SUPER_MAGIC)
    return;
  const Descriptor file(::open((folder + "/lock.mdb").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640));
  int flags = 0;
  if (::ioctl(file.get(), FS_IOC_GETFLAGS, &flags) != 0 || (flags & FS_NOCOW_FL) != 0) return;
  flags |= FS_NOCOW_FL;
  if (::ftruncate(file.get(), 0) == 0) ::ioctl(file.get(), FS_IOC_SETFLAGS, &flags);
}

}  // namespace

Environment::Environment(std::string folder, const lmdb_layout::Library& library, std::size_t min_map_bytes,
                         OnOpen on_open)
    : path_(std::move(folder)),
      library_(library),
      on_open_(std::move(on_open)),
      map_bytes_(first_map_bytes(path_, min_map_bytes != 0 ? min_map_bytes : default_map_bytes())) {}

Result<void> Environment::open() {
  if (auto opened = open_files(); !opened) return opened;
  count_free_pages();
  return {};
}

Result<void> Environment::open_files() {
  if (auto settled = settle_file(path_, library_); !settled) return settled;
  keep_lock_file_in_place(path_);
  int code = mdb_env_create(&env_);
  if (code == 0) code = mdb_env_set_mapsize(env_, map_bytes_);
  if (code == 0) code = mdb_env_set_maxdbs(env_, kNamedDatabases);
  // NOTLS: a read transaction belongs to its object, not to the thread. NORDAHEAD: reads are random.
  if (code == 0) code = mdb_env_open(env_, path_.c_str(), MDB_NOTLS | MDB_NORDAHEAD, 0640);
  if (code != 0) return failure("cannot open " + path_, code);
  MDB_stat about{};
  mdb_env_stat(env_, &about);
  page_bytes_ = about.ms_psize;
  // Frees the slots of readers that died with an earlier process.
  mdb_reader_check(env_, nullptr);
  if (auto opened = open_trees(); !opened) return opened;
  auto view = CommitView::of(env_, trees_);
  if (!view) return view.error();
  latest_ = std::move(*view);
  return {};
}

Result<void> Environment::open_trees() {
  Transaction txn(env_, 0);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  if (const int code = trees_.open_trees(txn.get()); code != 0)
    return failure("cannot open the databases", code);
  if (auto prepared = on_open_(txn.get()); !prepared) return prepared;
  if (const int code = txn.commit(); code != 0) return write_failure("cannot commit", code);
  trees_.locate_map(env_, library_);
  if (lmdb_layout::is_known(library_) && trees_.map.bytes().empty())
    return failure("cannot map data.mdb", EIO);
  reader_cache_ = trees_.map.page_cache();
  return {};
}

void Environment::close() {
  latest_.reset();
  trees_.map = {};
  if (env_ != nullptr) mdb_env_close(std::exchange(env_, nullptr));
}

Result<void> Environment::refresh() {
  auto view = CommitView::of(env_, trees_, latest_.get());
  if (!view) return view.error();
  if (latest_ && (*view)->contradicts(*latest_))
    return Error{Errc::corrupt, "store: data.mdb: the list of free pages has changed since it was written"};
  const std::lock_guard lock(mutex_);
  latest_.swap(*view);
  return {};
}

RecordEncoder Environment::encoder() const {
  return {writes_head_checksums_, compresses_ ? latest_->dictionary().get() : nullptr};
}

void Environment::copy_dictionary() const {
  if (latest_) std::ignore = update_dictionary_file(path_, latest_->dictionary());
}

/// A process must not open the file twice, so this waits for the end of the reader's batch.
Result<void> Environment::reopen() {
  std::unique_lock lock(mutex_);
  holds_reader_ = true;
  changed_.wait(lock, [&] { return !reading_; });
  close();
  free_list_ = {};
  auto opened = open_files();
  if (!opened) close();
  holds_reader_ = false;
  changed_.notify_all();
  if (opened) return {};
  closed_by_ = opened.error();
  if (closed_by_.code == Errc::corrupt) return closed_by_;
  closed_by_ = {Errc::unavailable, "store: cannot reopen after an error: " + closed_by_.message};
  return closed_by_;
}

/// Doubles the map, or adds less if address space is short. Reopens the environment, because a failed
/// mdb_env_set_mapsize() leaves it without a map.
bool Environment::grow_map() {
  std::unique_lock lock(mutex_);
  const std::size_t before = map_bytes_;
  holds_reader_ = true;
  if (changed_.wait_for(lock, kGrowthPatience, [&] { return !reading_; })) {
    close();
    for (const std::size_t more : {before, std::bit_floor(before / 8), std::size_t{0}}) {
      map_bytes_ = before + more;
      if (open_files()) break;
      close();
    }
  }
  holds_reader_ = false;
  changed_.notify_all();
  return map_bytes_ > before;
}

bool Environment::exchange(Environment& other) {
  std::unique_lock lock(mutex_);
  holds_reader_ = true;
  const bool is_between_batches = changed_.wait_for(lock, kGrowthPatience, [&] { return !reading_; });
  if (is_between_batches) {
    std::swap(env_, other.env_);
    std::swap(trees_, other.trees_);
    std::swap(reader_cache_, other.reader_cache_);
    std::swap(latest_, other.latest_);
    std::swap(map_bytes_, other.map_bytes_);
    std::swap(page_bytes_, other.page_bytes_);
    free_bytes_ = other.free_bytes_.exchange(free_bytes_);
  }
  holds_reader_ = false;
  changed_.notify_all();
  return is_between_batches;
}

Result<void> Environment::attempt(const std::function<Result<void>()>& write) {
  if (free_list_damage_) return *free_list_damage_;
  // The free list may have been on the disk since the last commit.
  if (auto checked = env_ == nullptr ? reopen() : refresh(); !checked) return checked;
  map_is_full_ = false;
  Result<void> written = write();
  while (std::exchange(map_is_full_, false) && grow_map()) written = write();
  if (written) count_free_pages();
  if (!written && written.error().code == Errc::corrupt) keep_free_pages();
  released_.reset();  // a failed commit may have filled holes
  // An I/O error on a meta page leaves the environment in MDB_PANIC.
  if (written || (env_ != nullptr && Transaction(env_, MDB_RDONLY).code() != MDB_PANIC)) return written;
  const auto opened = reopen();
  return opened ? written : opened;
}

Error Environment::write_failure(const std::string& what, int code) {
  map_is_full_ = code == MDB_MAP_FULL;
  return failure(what, code);
}

/// Counts only when the disk is nearly full, because it reads one list per commit that freed pages.
void Environment::count_free_pages() { free_bytes_ = is_room_scarce() ? FreePages(env_, trees_).bytes() : 0; }

std::uint64_t Environment::free_disk_bytes() const { return disk_room(path_).free; }

bool Environment::is_room_scarce() const { return disk_room(path_).level.room < kScarceRoomBytes; }

Result<void> Environment::check_free_list() {
  mdb_filehandle_t descriptor = -1;
  mdb_env_get_fd(env_, &descriptor);
  auto checked = free_list_.step(descriptor);
  if (!checked && free_list_.has_shared_page()) free_list_damage_ = checked.error();
  return checked;
}

Result<void> Environment::release_free_pages() {
  if (!latest_ || released_.lock() == latest_ || keeps_free_pages_ || !lmdb_layout::is_known(library_) ||
      !is_room_scarce())
    return {};
  // The first round may make the space for the commit, which settles the pages for the second.
  for (const bool is_last : {false, true}) {
    auto checked = refresh();
    if (checked) checked = check_free_list();
    if (!checked && checked.error().code == Errc::corrupt) keep_free_pages();
    if (!checked || !free_list_.is_complete() || !await_reader()) return checked;
    FreePages pages(env_, trees_);
    free_bytes_ = pages.bytes();
    const auto released = pages.release();
    if (!released) {  // R2
      const auto opened = reopen();
      return opened ? released.error() : opened.error();
    }
    if (!*released) can_punch_ = false;
    if (is_last || pages.recent_bytes() < kLeastReleasedPages * page_bytes_) break;
    if (auto settled = commit_nothing(); !settled)
      return settled.error().code == Errc::disk_full ? Result<void>{} : settled;
  }
  released_ = latest_;
  return {};
}

/// LMDB skips a commit without writes, so this one rewrites the format. Reopens the environment if it breaks.
Result<void> Environment::commit_nothing() {
  const auto rewrite_format = [&]() -> Result<void> {
    Transaction txn(env_, 0);
    MDB_val name = to_val("format");
    MDB_val format = to_val(kStoreFormat);
    int code = txn.code();
    if (code == 0) code = mdb_put(txn.get(), trees_.meta, &name, &format, 0);
    if (code == 0) code = txn.commit();
    return code == 0 ? Result<void>{} : write_failure("cannot commit", code);
  };
  return attempt(rewrite_format);
}

/// False if the reader stays on an earlier commit.
bool Environment::await_reader() {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, kGrowthPatience, [&] { return !reading_ || reading_ == latest_; });
}

/// Free pages that stay inside the file may be too scattered for a value, and the log cannot use them. So
/// they replace only a part of the reserve.
DiskLevel Environment::disk_level() const {
  DiskRoom disk = disk_room(path_);
  if (can_punch_ || disk.free == UINT64_MAX) return disk.level;
  const std::uint64_t all = disk.free + std::min<std::uint64_t>(free_bytes_, disk.level.reserve / 4 * 3);
  disk.level.room = all - std::min(all, disk.level.reserve);
  disk.level.can_punch = false;
  return disk.level;
}

std::uint64_t Environment::reusable_bytes() const {
  return std::min<std::uint64_t>(free_bytes_, can_punch_ ? disk_level().usable : UINT64_MAX);
}

std::uint64_t Environment::value_room() const {
  const DiskRoom disk = disk_room(path_);
  if (disk.writable == UINT64_MAX) return UINT64_MAX;
  const std::uint64_t inside = can_punch_ && has_sound_free_list() ? 0 : free_bytes_.load();
  return disk.writable - std::min(disk.writable, disk.level.reserve / kLogFloorShare) + inside;
}

std::uint64_t Environment::transaction_room() const {
  return std::max(disk_room(path_).free / kTransactionShare, kLeastTransactionPages * page_bytes_);
}

Result<const CommitView*> Environment::begin_reading() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return !holds_reader_; });
  if (!latest_) return closed_by_;
  reading_ = latest_;
  return reading_.get();
}

void Environment::end_reading() {
  if (!reading_) return;
  const std::lock_guard lock(mutex_);
  reading_.reset();
  changed_.notify_all();
}

}  // namespace dkv::lmdb
