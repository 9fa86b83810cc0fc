//     stored key = run:4 key        the run is big-endian, and counts from 0
#include "gateway/recovery/restore/sorted_runs.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <queue>
#include <sys/mman.h>
#include <tuple>
#include <unistd.h>
#include <utility>
#include <vector>

#include "actors/runtime/inodes.hpp"
#include "actors/store/lmdb/commit.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {

constexpr std::size_t kRunNumberBytes = sizeof(std::uint32_t);
/// LMDB keeps a transaction's pages in memory.
constexpr std::size_t kRunCommitBytes = std::size_t{1} << 20;
/// More than a transaction can add to the file.
constexpr std::size_t kRunHeadroomBytes = std::size_t{256} << 20;
/// Mapped pages count as the process's memory, and Linux maps a window of this size around each access.
constexpr std::size_t kMappedWindowBytes = std::size_t{64} << 10;
constexpr std::size_t kMostMappedWindows = 384;

std::string_view view_of_lmdb(MDB_val bytes) { return {static_cast<char*>(bytes.mv_data), bytes.mv_size}; }

}  // namespace

SortedRuns::~SortedRuns() {
  finder_.handle.reset();
  if (txn_ != nullptr) mdb_txn_abort(txn_);
  if (env_ != nullptr) mdb_env_close(env_);
}

Result<void> SortedRuns::open(const std::filesystem::path& folder) {
  folder_ = folder;
  std::string path = folder_ / "distrikv-restore-XXXXXX";
  const int file = ::mkstemp(path.data());
  if (file < 0) return outcome(errno);
  ::close(file);
  int code = mdb_env_create(&env_);
  if (code == 0) code = mdb_env_set_mapsize(env_, kRunHeadroomBytes);
  if (code == 0) code = mdb_env_open(env_, path.c_str(), MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC, 0600);
  ::unlink(path.c_str());
  if (code == 0) code = mdb_txn_begin(env_, nullptr, 0, &txn_);
  if (code == 0) code = mdb_dbi_open(txn_, nullptr, 0, &table_);
  return outcome(code);
}

Result<void> SortedRuns::append(std::string_view key, std::string_view value) {
  if (count_ == 0 || key <= std::string_view(stored_key_).substr(kRunNumberBytes)) ++count_;
  MDB_val numbered = stored_key(count_ - 1, key);
  MDB_val stored{value.size(), const_cast<char*>(value.data())};
  int code = mdb_put(txn_, table_, &numbered, &stored, MDB_APPEND);
  uncommitted_bytes_ += stored_key_.size() + value.size();
  if (code == 0 && uncommitted_bytes_ >= kRunCommitBytes) code = commit_and_remap(0);
  return outcome(code);
}

Result<std::optional<std::string_view>> SortedRuns::find(std::string_view key) {
  if (const int code = seek(finder_, key); code != 0) return outcome(code).error();
  if (finder_.key != key) return std::optional<std::string_view>();
  note_read(finder_.value);
  return std::optional(finder_.value);
}

Result<void> SortedRuns::merge(const backup::Scratch::Visitor& visit) {
  const auto comes_later = [](const Cursor* a, const Cursor* b) {
    return std::tie(a->key, b->run) > std::tie(b->key, a->run);
  };
  std::vector<Cursor> cursors(count_);
  std::priority_queue<Cursor*, std::vector<Cursor*>, decltype(comes_later)> heads(comes_later);
  for (std::uint32_t run = 0; run < count_; ++run) {
    cursors[run].run = run;
    if (const int code = seek(cursors[run], {}); code != 0) return outcome(code);
    heads.push(&cursors[run]);
  }
  for (std::string_view previous; !heads.empty();) {
    Cursor& head = *heads.top();
    heads.pop();
    if (std::exchange(previous, head.key) != head.key) {
      if (auto visited = visit(head.key, head.value); !visited) return visited;
      note_read(head.value);
    }
    if (const int code = move(head, {}, MDB_NEXT); code != 0) return outcome(code);
    if (!head.key.empty()) heads.push(&head);
  }
  return {};
}

Result<void> SortedRuns::outcome(int code) const {
  if (code == 0) return {};
  const std::string why = code == ENOSPC ? file_failure_text(code, folder_) : mdb_strerror(code);
  return Error{Errc::io_error, "cannot use a temporary file in " + folder_.string() + ": " + why +
                                   ". Choose another folder with --scratch"};
}

MDB_val SortedRuns::stored_key(std::uint32_t run, std::string_view key) {
  stored_key_.clear();
  append_big_endian(stored_key_, run, kRunNumberBytes);
  stored_key_.append(key);
  return {stored_key_.size(), stored_key_.data()};
}

int SortedRuns::commit_and_remap(unsigned next_flags) {
  uncommitted_bytes_ = 0;
  MDB_envinfo info{};
  MDB_stat stat{};
  int code = lmdb::commit_transaction(std::exchange(txn_, nullptr));
  if (code == 0) code = mdb_env_info(env_, &info);
  if (code == 0) code = mdb_env_stat(env_, &stat);
  if (code == 0)
    code = mdb_env_set_mapsize(env_, (info.me_last_pgno + 1) * stat.ms_psize + kRunHeadroomBytes);
  return code == 0 ? mdb_txn_begin(env_, nullptr, next_flags, &txn_) : code;
}

/// Goes to the first entry of the cursor's run that is not below `key`.
int SortedRuns::seek(Cursor& cursor, std::string_view key) {
  int code = std::exchange(is_reading_, true) ? 0 : commit_and_remap(MDB_RDONLY);
  if (code == 0 && !cursor.handle) {
    MDB_cursor* opened = nullptr;
    code = mdb_cursor_open(txn_, table_, &opened);
    cursor.handle.reset(opened);
  }
  return code == 0 ? move(cursor, stored_key(cursor.run, key), MDB_SET_RANGE) : code;
}

int SortedRuns::move(Cursor& cursor, MDB_val key, MDB_cursor_op operation) {
  cursor.key = {};
  MDB_val value{};
  const int code = mdb_cursor_get(cursor.handle.get(), &key, &value, operation);
  if (code != 0) return code == MDB_NOTFOUND ? 0 : code;
  const std::string_view found = view_of_lmdb(key);
  note_read(found);
  if (read_big_endian(found.substr(0, kRunNumberBytes)) == cursor.run)
    cursor.key = found.substr(kRunNumberBytes);
  cursor.value = view_of_lmdb(value);
  return 0;
}

/// Drops the mapped pages once there are too many. Views stay valid, because the map itself stays. LMDB does
/// not reveal its address, but all that it returns lies in it.
void SortedRuns::note_read(std::string_view bytes) {
  const char* const end = bytes.data() + bytes.size();
  lowest_ = lowest_ == nullptr ? bytes.data() : std::min(lowest_, bytes.data());
  highest_ = highest_ == nullptr ? end : std::max(highest_, end);
  const auto address = [](const char* byte) { return reinterpret_cast<std::uintptr_t>(byte); };
  for (auto window = address(bytes.data()) / kMappedWindowBytes; window <= address(end) / kMappedWindowBytes;
       ++window)
    mapped_windows_.insert(window);
  // A merge needs a window for each run.
  if (mapped_windows_.size() < std::max<std::size_t>(kMostMappedWindows, 2 * count_)) return;
  mapped_windows_.clear();
  const char* const page = lowest_ - address(lowest_) % static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  ::madvise(const_cast<char*>(page), static_cast<std::size_t>(highest_ - page), MADV_DONTNEED);
}

}  // namespace dkv
