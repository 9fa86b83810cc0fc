#include "gateway/cli/restore/lmdb_scratch.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <linux/magic.h>
#include <lmdb.h>
#include <string>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <utility>

namespace dkv::cli {

namespace {

/// Mapped pages count as the process's memory, and each access may map 64 KiB. So the pages of a large file
/// are unmapped at the end of each round of accesses.
class LmdbScratch final : public backup::Scratch {
 public:
  explicit LmdbScratch(std::filesystem::path folder) : folder_(std::move(folder)) {}
  LmdbScratch(const LmdbScratch&) = delete;
  LmdbScratch& operator=(const LmdbScratch&) = delete;
  ~LmdbScratch() override {
    if (finder_ != nullptr) mdb_cursor_close(finder_);
    if (txn_ != nullptr) mdb_txn_abort(txn_);
    if (env_ != nullptr) mdb_env_close(env_);
  }

  Result<void> open() {
    std::string path = folder_ / "distrikv-restore-XXXXXX";
    const int file = ::mkstemp(path.data());
    if (file < 0) return outcome(errno);
    ::close(file);
    int code = mdb_env_create(&env_);
    if (code == 0) code = mdb_env_set_mapsize(env_, kHeadroomBytes);
    if (code == 0) code = mdb_env_open(env_, path.c_str(), MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC, 0600);
    ::unlink(path.c_str());
    if (code == 0) code = mdb_txn_begin(env_, nullptr, 0, &txn_);
    if (code == 0) code = mdb_dbi_open(txn_, nullptr, 0, &table_);
    return outcome(code);
  }

  Result<void> put(std::string_view key, std::string_view value) override {
    MDB_val stored_key = value_of(key);
    MDB_val stored = value_of(value);
    int code = mdb_put(txn_, table_, &stored_key, &stored, 0);
    if (code == 0 && ends_round(value.size())) code = commit_and_remap(0);
    return outcome(code);
  }

  Result<std::optional<std::string_view>> get(std::string_view key) override {
    if (const int code = start_reading(); code != 0) return outcome(code).error();
    MDB_val next_key = value_of(key);
    MDB_val value{};
    const int code = mdb_cursor_get(finder_, &next_key, &value, MDB_SET_RANGE);
    if (code == MDB_NOTFOUND) return std::optional<std::string_view>();
    if (code != 0) return outcome(code).error();
    const bool is_found = view_of(next_key) == key;
    note_read(is_found ? value : MDB_val{0, value.mv_data});
    return is_found ? std::optional(view_of(value)) : std::nullopt;
  }

  Result<void> for_each(const Visitor& visit) override {
    MDB_cursor* cursor = nullptr;
    int code = start_reading();
    if (code == 0) code = mdb_cursor_open(txn_, table_, &cursor);
    const std::unique_ptr<MDB_cursor, void (*)(MDB_cursor*)> closer(cursor, mdb_cursor_close);
    MDB_val key{};
    MDB_val value{};
    while (code == 0) {
      code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
      if (code != 0) break;
      if (auto visited = visit(view_of(key), view_of(value)); !visited) return visited;
      note_read(value);
    }
    return outcome(code == MDB_NOTFOUND ? 0 : code);
  }

 private:
  /// More than a round of puts can add to the file.
  static constexpr std::size_t kHeadroomBytes = std::size_t{256} << 20;
  static constexpr std::size_t kSmallFileBytes = std::size_t{8} << 20;
  static constexpr std::size_t kRoundBytes = std::size_t{2} << 20;
  static constexpr std::size_t kRoundAccesses = 256;

  static MDB_val value_of(std::string_view bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }
  static std::string_view view_of(MDB_val value) {
    return {static_cast<char*>(value.mv_data), value.mv_size};
  }

  Result<void> outcome(int code) const {
    if (code == 0) return {};
    const char* hint = code == EIO ? ", or the disk is full" : "";  // LMDB reports a short write as EIO
    return Error{Errc::io_error, "cannot use a temporary file in " + folder_.string() + ": " +
                                     mdb_strerror(code) + hint + ". Choose another folder with --scratch"};
  }

  bool ends_round(std::size_t bytes) {
    round_bytes_ += bytes;
    if (++round_accesses_ < kRoundAccesses && round_bytes_ < kRoundBytes) return false;
    round_accesses_ = round_bytes_ = 0;
    return true;
  }

  int commit_and_remap(unsigned next_flags) {
    MDB_envinfo info{};
    MDB_stat stat{};
    int code = mdb_txn_commit(std::exchange(txn_, nullptr));
    if (code == 0) code = mdb_env_info(env_, &info);
    if (code == 0) code = mdb_env_stat(env_, &stat);
    file_bytes_ = (info.me_last_pgno + 1) * stat.ms_psize;
    if (code == 0) code = mdb_env_set_mapsize(env_, file_bytes_ + kHeadroomBytes);
    return code == 0 ? mdb_txn_begin(env_, nullptr, next_flags, &txn_) : code;
  }

  int start_reading() {
    if (finder_ != nullptr) return 0;
    const int code = commit_and_remap(MDB_RDONLY);
    return code == 0 ? mdb_cursor_open(txn_, table_, &finder_) : code;
  }

  /// Views must stay valid, so the map stays. LMDB does not reveal its address, but every value lies in it.
  void note_read(MDB_val value) {
    if (file_bytes_ <= kSmallFileBytes) return;
    char* const start = static_cast<char*>(value.mv_data);
    lowest_ = lowest_ == nullptr ? start : std::min(lowest_, start);
    highest_ = highest_ == nullptr ? start + value.mv_size : std::max(highest_, start + value.mv_size);
    if (!ends_round(value.mv_size)) return;
    const auto page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    char* const page = lowest_ - reinterpret_cast<std::uintptr_t>(lowest_) % page_bytes;
    ::madvise(page, static_cast<std::size_t>(highest_ - page), MADV_DONTNEED);
  }

  std::filesystem::path folder_;
  MDB_env* env_ = nullptr;
  MDB_txn* txn_ = nullptr;
  MDB_dbi table_ = 0;
  MDB_cursor* finder_ = nullptr;  // set from the first read on
  std::size_t file_bytes_ = 0;
  std::size_t round_bytes_ = 0;
  std::size_t round_accesses_ = 0;
  char* lowest_ = nullptr;  // of all values that were read
  char* highest_ = nullptr;
};

}  // namespace

std::filesystem::path choose_scratch_folder(const std::filesystem::path& given) {
  if (!given.empty()) return given;
  const char* const named = std::getenv("TMPDIR");
  const char* fallback = nullptr;
  for (const char* folder : {named, "/var/tmp", "/tmp"}) {
    struct statfs system {};
    if (folder == nullptr || ::access(folder, W_OK | X_OK) != 0 || ::statfs(folder, &system) != 0) continue;
    if (system.f_type != TMPFS_MAGIC && static_cast<unsigned>(system.f_type) != RAMFS_MAGIC) return folder;
    if (fallback == nullptr) fallback = folder;
  }
  return fallback != nullptr ? fallback : "/var/tmp";
}

Result<std::unique_ptr<backup::Scratch>> make_lmdb_scratch(const std::filesystem::path& folder) {
  auto scratch = std::make_unique<LmdbScratch>(choose_scratch_folder(folder));
  if (auto opened = scratch->open(); !opened) return opened.error();
  return std::unique_ptr<backup::Scratch>(std::move(scratch));
}

}  // namespace dkv::cli
