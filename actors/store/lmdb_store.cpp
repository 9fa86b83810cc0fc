#include "actors/store/lmdb_store.hpp"

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <lmdb.h>
#include <mutex>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb_layout.hpp"
#include "actors/store/lmdb_prefetch.hpp"
#include "actors/store/store_format.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

// A new map takes this part of the address space, so the 1,024 shards of the largest cluster take half.
constexpr std::uint64_t kAddressSpaceShare = 2048;
constexpr std::uint64_t kSmallestMapBytes = std::uint64_t{1} << 20;
// If the reader's batch takes longer, the map stays as it is and the caller retries its write later.
constexpr std::chrono::seconds kGrowthPatience{1};
constexpr unsigned kNamedDatabases = 8;
// A disk with less room than one write of LMDB takes at most.
constexpr std::uint64_t kFullDiskBytes = std::uint64_t{1} << 20;
// What is left of a disk for removals: this, and this part of a small one. A checkpoint writes new pages
// before it frees old ones, and as much log comes before it.
constexpr std::uint64_t kMostReservedBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kReservedShare = 16;
// The pages that a transaction frees are taken by the one after the next: each may take this part of a disk
// that is short of room, or this much.
constexpr std::uint64_t kTransactionShare = 4;
constexpr std::uint64_t kLeastTransactionPages = 64;

MDB_val to_val(std::string_view bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }
std::string_view to_view(const MDB_val& val) { return {static_cast<const char*>(val.mv_data), val.mv_size}; }

Error failure(const std::string& what, int code) {
  // Either means that there is no room.
  const Errc errc =
      code == ENOSPC || code == EDQUOT || code == MDB_MAP_FULL ? Errc::disk_full : Errc::io_error;
  return {errc, "store: " + what + ": " + mdb_strerror(code)};
}

/// A transaction that is aborted unless committed.
class Transaction {
 public:
  Transaction(MDB_env* env, unsigned flags) : code_(mdb_txn_begin(env, nullptr, flags, &txn_)) {}
  ~Transaction() {
    if (txn_ != nullptr) mdb_txn_abort(txn_);
  }
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  int code() const { return code_; }
  MDB_txn* get() const { return txn_; }
  int commit() { return mdb_txn_commit(std::exchange(txn_, nullptr)); }

 private:
  MDB_txn* txn_ = nullptr;
  int code_;
};

/// A place in a database. Keys in order are found from the page of the one before, without going down the
/// tree. Must be gone before its transaction is committed.
class Cursor {
 public:
  Cursor(MDB_txn* txn, MDB_dbi database) : code_(mdb_cursor_open(txn, database, &cursor_)) {}
  ~Cursor() {
    if (cursor_ != nullptr) mdb_cursor_close(cursor_);
  }
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  int code() const { return code_; }
  MDB_cursor* get() const { return cursor_; }

 private:
  MDB_cursor* cursor_ = nullptr;
  int code_;
};

/// While it lives, the kernel reads a page of the map together with its neighbours. Advice only: nothing but
/// speed depends on it. Does nothing without a map.
class ReadAhead {
 public:
  explicit ReadAhead(std::span<char> map) : map_(map) { advise(MADV_NORMAL); }
  ~ReadAhead() { advise(MADV_RANDOM); }  // which is MDB_NORDAHEAD
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

 private:
  void advise(int advice) const {
    if (!map_.empty()) static_cast<void>(::madvise(map_.data(), map_.size(), advice));
  }

  std::span<char> map_;
};

struct DiskRoom {
  std::uint64_t free = UINT64_MAX;  // where nobody says
  std::uint64_t reserved = 0;
};

DiskRoom disk_room(const std::string& path) {
  struct statvfs about {};
  if (::statvfs(path.c_str(), &about) != 0) return {};
  const std::uint64_t all = std::uint64_t{about.f_blocks} * about.f_frsize;
  return {std::uint64_t{about.f_bavail} * about.f_frsize, std::min(kMostReservedBytes, all / kReservedShare)};
}

/// 64 GiB on x86-64, 256 MiB with 39 address bits.
std::size_t default_map_bytes() {
  // AT_RANDOM points into the initial stack, which is at the top of the address space.
  std::uint64_t space = std::bit_ceil(::getauxval(AT_RANDOM));
  rlimit limit{};
  if (::getrlimit(RLIMIT_AS, &limit) == 0) space = std::min<std::uint64_t>(space, limit.rlim_cur);
  return std::max(std::bit_floor(space / kAddressSpaceShare), kSmallestMapBytes);
}

/// The file with room for the commit that opens it, and `least` if that is more.
std::size_t first_map_bytes(const std::string& folder, std::size_t least) {
  std::error_code missing;
  const std::uint64_t size = std::filesystem::file_size(folder + "/data.mdb", missing);
  return missing ? least : std::max<std::size_t>(least, (size / kSmallestMapBytes + 2) * kSmallestMapBytes);
}

/// Makes the file, its name durable, or makes sure of what it has: a commit that failed, or whose process was
/// killed, may have left its meta page in the page cache only. After a failed sync the kernel calls that
/// clean, LMDB would go by it, and the log be trimmed by that.
Result<void> settle_file(const std::string& folder) {
  const auto file = PosixDisk(folder).open("data.mdb", true);
  if (!file) return file.error();
  // The file begins with two meta pages. It keeps the page size of the machine that created it.
  const auto field = (*file)->read(lmdb_layout::kPageBytesAt, sizeof(std::uint32_t));
  if (!field) return field.error();
  const std::uint64_t page_bytes =
      field->size() == sizeof(std::uint32_t) ? get_little_endian<std::uint32_t>(*field) : 0;
  const auto metas = (*file)->read(0, 2 * std::min(page_bytes, lmdb_layout::kMaxPageBytes));
  if (!metas) return metas.error();
  if (auto written = (*file)->write(0, {*metas}); !written) return written;
  return (*file)->sync();
}

}  // namespace

struct LmdbStore::Environment {
  const std::string path;
  const ShardId shard;
  std::size_t map_bytes;  // address space, not disk
  std::size_t page_bytes = 0;
  bool map_is_full = false;  // why the last write failed
  MDB_env* env = nullptr;    // null when it could not be opened again
  char* map = nullptr;       // of its file; null where that is not known
  MDB_dbi names = 0;         // describes the others
  MDB_dbi records = 0;
  MDB_dbi expiry = 0;
  MDB_dbi meta = 0;
  MDB_txn* reader = nullptr;  // cached; reset between batches
  bool reader_live = false;   // the reader's; it keeps the writer from opening the environment anew
  bool map_grows = false;     // the reader must not begin another batch
  std::mutex mutex;           // of these two
  std::condition_variable changed;
  std::atomic<std::uint64_t> applied_epoch{0};
  std::atomic<std::uint64_t> applied_seq{0};
  std::atomic<std::uint64_t> free_bytes{0};  // in the file, where the disk is short of room
  std::optional<Import> import;              // the writer's
  Position reached;                          // likewise

  Position applied() const { return {Epoch{applied_epoch}, Seq{applied_seq}}; }
  void set_applied(Position position) {
    applied_epoch = position.epoch.value;
    applied_seq = position.seq.value;
    reached = std::max(reached, position);
  }

  Environment(std::string folder, ShardId of, std::size_t min_map_bytes)
      : path(std::move(folder)), shard(of), map_bytes(first_map_bytes(path, min_map_bytes)) {}
  ~Environment() { close(); }

  Result<void> open();
  void close();
  Result<void> open_anew();
  bool grow_map();
  /// Does what writes. An I/O error on its meta page leaves LMDB's environment of no use: then it is opened
  /// anew. Errors: those of `write`; unavailable, that was not possible.
  template <class Write>
  Result<void> attempt(const Write& write);

  void count_free_pages();

  Result<MDB_txn*> read();
  void end_reading();

  Error write_failure(const std::string& what, int code);
  std::uint64_t offset_of(std::string_view stored) const;
  Error misread(std::string_view stored, const Error& error) const;
  std::optional<MappedTree> records_in(MDB_txn* txn) const;
  char* find_map() const;
  ReadAhead read_ahead_for(const Memtable& memtable) const;
  Result<void> open_databases();
  Result<void> check_meta(MDB_txn* txn);
  Result<void> write_some(MDB_txn* txn, Memtable::Cursor& at, std::size_t bytes);
  Result<void> write_all(MDB_txn* txn, const std::vector<RecordView>& all);
  int put_position(MDB_txn* txn, std::string_view name, Position position) const;
  Result<void> commit(Transaction& txn, Position new_applied, std::optional<Import> new_import);
  Result<void> write(const Memtable& memtable, Position upto, std::size_t bytes);
  Result<void> begin_import(Position at);
  Result<void> add_chunk(const std::vector<RecordView>& chunk, std::string_view next_key, Position at);
};

/// Writes records, best in their order, and keeps "expiry" true. Must be gone before its transaction is
/// committed.
class LmdbStore::RecordWriter {
 public:
  RecordWriter(MDB_txn* txn, const Environment& environment)
      : txn_(txn), expiry_(environment.expiry), records_(txn, environment.records), code_(records_.code()) {
    MDB_stat about{};
    if (code_ == 0) code_ = mdb_stat(txn, expiry_, &about);
    any_expire_ = about.ms_entries > 0;
  }
  int code() const { return code_; }

  int put(const RecordView& record) {
    if (const int code = forget_expiry(record.key); code != 0) return code;
    MDB_val key = to_val(record.key);
    MDB_val value{kRecordHeaderBytes + record.value.size(), nullptr};
    if (const int code = mdb_cursor_put(records_.get(), &key, &value, MDB_RESERVE); code != 0) return code;
    auto* const bytes = static_cast<char*>(value.mv_data);
    fill_record_header(bytes, record);
    std::memcpy(bytes + kRecordHeaderBytes, record.value.data(), record.value.size());
    if (record.expires_ms == 0) return 0;
    any_expire_ = true;
    const std::string expiry = encode_expiry(record.expires_ms, record.key);
    MDB_val name = to_val(expiry);
    MDB_val nothing{};
    return mdb_put(txn_, expiry_, &name, &nothing, 0);
  }

  int remove(std::string_view key_bytes) {
    if (const int code = forget_expiry(key_bytes); code != 0) return code;
    MDB_val key = to_val(key_bytes);
    const int code = mdb_cursor_get(records_.get(), &key, nullptr, MDB_SET);
    if (code != 0) return code == MDB_NOTFOUND ? 0 : code;
    return mdb_cursor_del(records_.get(), 0);
  }

 private:
  /// Of the key's present record. Where none expires nothing is looked up.
  int forget_expiry(std::string_view key_bytes) {
    if (!any_expire_) return 0;
    MDB_val key = to_val(key_bytes);
    MDB_val value;
    const int found = mdb_cursor_get(records_.get(), &key, &value, MDB_SET_KEY);
    if (found != 0) return found == MDB_NOTFOUND ? 0 : found;
    const std::uint64_t expires_ms = head_in(to_view(value)).expires_ms;
    if (expires_ms == 0) return 0;
    const std::string expiry = encode_expiry(expires_ms, key_bytes);
    MDB_val name = to_val(expiry);
    const int code = mdb_del(txn_, expiry_, &name, nullptr);
    return code == MDB_NOTFOUND ? 0 : code;
  }

  MDB_txn* txn_;
  MDB_dbi expiry_;
  Cursor records_;
  int code_;
  bool any_expire_ = false;
};

Result<void> LmdbStore::Environment::open() {
  if (auto settled = settle_file(path); !settled) return settled;
  int code = mdb_env_create(&env);
  if (code == 0) code = mdb_env_set_mapsize(env, map_bytes);
  if (code == 0) code = mdb_env_set_maxdbs(env, kNamedDatabases);
  // NOTLS: a read transaction belongs to its object, not to the thread. NORDAHEAD: reads are random.
  if (code == 0) code = mdb_env_open(env, path.c_str(), MDB_NOTLS | MDB_NORDAHEAD, 0640);
  if (code != 0) return failure("cannot open " + path, code);
  MDB_stat about{};
  mdb_env_stat(env, &about);
  page_bytes = about.ms_psize;
  // Slots of readers that died with an earlier process.
  mdb_reader_check(env, nullptr);
  return open_databases();
}

void LmdbStore::Environment::close() {
  if (reader != nullptr) mdb_txn_abort(std::exchange(reader, nullptr));
  if (env != nullptr) mdb_env_close(std::exchange(env, nullptr));
}

/// The writer's, between its transactions. One process must not have it open twice, so the reader's batch is
/// waited for.
Result<void> LmdbStore::Environment::open_anew() {
  std::unique_lock lock(mutex);
  changed.wait(lock, [&] { return !reader_live; });
  close();
  auto opened = open();
  if (!opened) close();
  changed.notify_all();
  if (opened) return {};
  return Error{Errc::unavailable,
               "store: after an error it cannot be opened again: " + opened.error().message};
}

/// Doubles the map, or adds less if address space is short. Reopens the environment, because a failed
/// mdb_env_set_mapsize() leaves it without a map. Called by the writer between its transactions.
bool LmdbStore::Environment::grow_map() {
  std::unique_lock lock(mutex);
  const std::size_t before = map_bytes;
  map_grows = true;
  if (changed.wait_for(lock, kGrowthPatience, [&] { return !reader_live; })) {
    close();
    for (const std::size_t more : {before, std::bit_floor(before / 8), std::size_t{0}}) {
      map_bytes = before + more;
      if (open()) break;
      close();
    }
  }
  map_grows = false;
  changed.notify_all();
  return map_bytes > before;
}

template <class Write>
Result<void> LmdbStore::Environment::attempt(const Write& write) {
  if (env == nullptr) {
    if (auto opened = open_anew(); !opened) return opened;
  }
  Result<void> written = write();
  while (std::exchange(map_is_full, false) && grow_map()) written = write();
  if (written) count_free_pages();
  if (written || (env != nullptr && Transaction(env, MDB_RDONLY).code() != MDB_PANIC)) return written;
  const auto opened = open_anew();
  return opened ? written : opened;
}

/// They are taken before the file grows. Not looked at while they make no difference: it takes a list for
/// each commit whose pages are free.
void LmdbStore::Environment::count_free_pages() {
  const DiskRoom disk = disk_room(path);
  std::uint64_t pages = 0;
  if (disk.free < 4 * disk.reserved) {
    constexpr MDB_dbi kFreePages = 0;
    const Transaction txn(env, MDB_RDONLY);
    if (txn.code() != 0) return;
    const Cursor lists(txn.get(), kFreePages);
    MDB_val commit;
    MDB_val list;  // begins with its length
    while (lists.code() == 0 && mdb_cursor_get(lists.get(), &commit, &list, MDB_NEXT) == 0) {
      std::size_t length = 0;
      std::memcpy(&length, list.mv_data, sizeof length);
      pages += length;
    }
  }
  free_bytes = pages * page_bytes;
}

/// The cached read transaction, made live.
Result<MDB_txn*> LmdbStore::Environment::read() {
  if (reader_live) return reader;
  std::unique_lock lock(mutex);
  changed.wait(lock, [&] { return !map_grows; });
  const auto begin = [&] {
    if (env == nullptr) return EIO;
    return reader == nullptr ? mdb_txn_begin(env, nullptr, MDB_RDONLY, &reader) : mdb_txn_renew(reader);
  };
  int code = begin();
  // The writer is about to open it anew.
  for (; code == MDB_PANIC; code = begin()) changed.wait(lock);
  if (code != 0) return failure("cannot begin reading", code);
  reader_live = true;
  return reader;
}

void LmdbStore::Environment::end_reading() {
  if (!reader_live) return;
  mdb_txn_reset(reader);
  const std::lock_guard lock(mutex);
  reader_live = false;
  changed.notify_all();
}

/// LMDB reports a write that a full disk cut short as EIO.
Error LmdbStore::Environment::write_failure(const std::string& what, int code) {
  map_is_full = code == MDB_MAP_FULL;
  const bool is_full = disk_room(path).free < kFullDiskBytes;
  return failure(what, code == EIO && is_full ? ENOSPC : code);
}

/// Where in the file a value is. LMDB does not tell where it has mapped that (me_mapaddr is null), but a page
/// begins with its number, and a value, or its beginning, is in one page.
std::uint64_t LmdbStore::Environment::offset_of(std::string_view stored) const {
  MDB_stat about{};
  mdb_env_stat(env, &about);
  const auto address = reinterpret_cast<std::uintptr_t>(stored.data());
  const std::uintptr_t in_page = address % about.ms_psize;
  std::uint64_t page = 0;
  std::memcpy(&page, reinterpret_cast<const void*>(address - in_page), sizeof page);
  return page * about.ms_psize + in_page;
}

Error LmdbStore::Environment::misread(std::string_view stored, const Error& error) const {
  return {error.code,
          "store: data.mdb at offset " + std::to_string(offset_of(stored)) + ": " + error.message};
}

std::optional<MappedTree> LmdbStore::Environment::records_in(MDB_txn* txn) const {
  MDB_val name = to_val("records");
  MDB_val value;
  if (mdb_get(txn, names, &name, &value) != 0 || value.mv_size != lmdb_layout::kTreeBytes)
    return std::nullopt;
  MDB_stat about{};
  MDB_envinfo info{};
  if (map == nullptr || mdb_env_stat(env, &about) != 0 || mdb_env_info(env, &info) != 0) return std::nullopt;
  return MappedTree{{map, (info.me_last_pgno + 1) * about.ms_psize},
                    about.ms_psize,
                    get_little_endian<std::uint32_t>(to_view(value), lmdb_layout::kRootAt)};
}

/// Any value tells where the map begins, unless its page has a damaged number. So two pages must agree.
char* LmdbStore::Environment::find_map() const {
  const Transaction txn(env, MDB_RDONLY);
  const auto by = [&](MDB_dbi database, std::string_view key) -> char* {
    MDB_val name = to_val(key);
    MDB_val value;
    if (txn.code() != 0 || mdb_get(txn.get(), database, &name, &value) != 0) return nullptr;
    const std::uint64_t offset = offset_of(to_view(value));
    return offset < map_bytes ? static_cast<char*>(value.mv_data) - offset : nullptr;
  };
  char* const begin = by(meta, "format");
  return begin == by(names, "records") ? begin : nullptr;
}

/// A checkpoint with a record for each page needs most pages, and would wait for each that is not in the page
/// cache. A smaller one has no use for their neighbours.
ReadAhead LmdbStore::Environment::read_ahead_for(const Memtable& memtable) const {
  const Transaction txn(env, MDB_RDONLY);
  MDB_stat about{};
  const bool helps = map != nullptr && txn.code() == 0 && mdb_stat(txn.get(), records, &about) == 0 &&
                     memtable.size() >= about.ms_leaf_pages + about.ms_overflow_pages;
  return ReadAhead(std::span(map, helps ? map_bytes : 0));
}

Result<void> LmdbStore::Environment::check_meta(MDB_txn* txn) {
  const auto lookup = [&](std::string_view name, std::string_view& out) {
    MDB_val key = to_val(name);
    MDB_val value;
    const int code = mdb_get(txn, meta, &key, &value);
    if (code == 0) out = to_view(value);
    return code;
  };
  const auto insert = [&](std::string_view name, std::string_view bytes) {
    MDB_val key = to_val(name);
    MDB_val value = to_val(bytes);
    return mdb_put(txn, meta, &key, &value, 0);
  };
  const std::string own_shard = std::to_string(shard.value);
  std::string_view found;
  int code = lookup("format", found);
  if (code == MDB_NOTFOUND) {
    code = insert("format", kStoreFormat);
    if (code == 0) code = insert("shard", own_shard);
    if (code != 0) return failure("cannot write its description", code);
    return {};
  }
  if (code != 0) return failure("cannot read its description", code);
  if (found != kStoreFormat) {
    return Error{Errc::wrong_version, "store: its format is version " + std::string(found) +
                                          ", this program reads version " + std::string(kStoreFormat)};
  }
  if (lookup("shard", found) != 0 || found != own_shard) {
    return Error{Errc::in_use,
                 "store: it belongs to shard number " + std::string(found) + ", not " + own_shard};
  }
  const Error unreadable{Errc::corrupt, "store: its applied position is not readable"};
  if (lookup("applied", found) == 0) {
    const auto position = decode_position(found);
    if (!position) return unreadable;
    set_applied(*position);
  }
  if (lookup("reached", found) == 0) {
    const auto position = decode_position(found);
    if (!position) return unreadable;
    reached = std::max(reached, *position);
  }
  import.reset();
  if (lookup("import", found) == 0) {
    import = decode_import(found);
    if (!import) return Error{Errc::corrupt, "store: how far it has been filled is not readable"};
  }
  return {};
}

Result<void> LmdbStore::Environment::open_databases() {
  Transaction txn(env, 0);
  if (txn.code() != 0) return failure("cannot begin writing", txn.code());
  int code = mdb_dbi_open(txn.get(), "records", MDB_CREATE, &records);
  if (code == 0) code = mdb_dbi_open(txn.get(), "expiry", MDB_CREATE, &expiry);
  if (code == 0) code = mdb_dbi_open(txn.get(), "meta", MDB_CREATE, &meta);
  if (code == 0) code = mdb_dbi_open(txn.get(), nullptr, 0, &names);
  if (code != 0) return failure("cannot open its databases", code);
  if (auto checked = check_meta(txn.get()); !checked) return checked;
  code = txn.commit();
  if (code != 0) return failure("cannot commit", code);
  map = find_map();
  return {};
}

LmdbStore::LmdbStore(std::unique_ptr<Environment> environment, LmdbOptions options)
    : environment_(std::move(environment)), options_(options) {}
LmdbStore::~LmdbStore() = default;

Result<std::unique_ptr<LmdbStore>> LmdbStore::open(const std::string& path, ShardId shard,
                                                   LmdbOptions options) {
  auto environment = std::make_unique<Environment>(
      path, shard, options.min_map_bytes != 0 ? options.min_map_bytes : default_map_bytes());
  if (auto opened = environment->open(); !opened) return opened.error();
  environment->count_free_pages();
  return std::unique_ptr<LmdbStore>(new LmdbStore(std::move(environment), options));
}

Result<std::optional<StoredRecord>> LmdbStore::get(std::string_view key, std::size_t most_bytes) {
  const auto stored = find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<StoredRecord>{};
  if (const std::size_t size = value_size(*stored); size > most_bytes)
    return std::optional(StoredRecord{head_in(*stored).version, size, {}, head_in(*stored).expires_ms});
  const auto record = decode_record(key, *stored);
  if (!record) return environment_->misread(*stored, record.error());
  return std::optional(StoredRecord::of(*record, most_bytes));
}

Result<std::optional<RecordHead>> LmdbStore::head_of(std::string_view key, Check check) {
  const auto stored = find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<RecordHead>{};
  if (check == Check::header) return std::optional(head_in(*stored));
  const auto record = decode_record(key, *stored);
  if (!record) return environment_->misread(*stored, record.error());
  return std::optional(RecordHead{record->version, record->expires_ms});
}

Result<std::string_view> LmdbStore::find(std::string_view key) {
  auto txn = environment_->read();
  if (!txn) return txn.error();
  MDB_val wanted = to_val(key);
  MDB_val found;
  const int code = mdb_get(*txn, environment_->records, &wanted, &found);
  if (code == MDB_NOTFOUND) return std::string_view{};
  if (code != 0) return failure("cannot read a record", code);
  return to_view(found);
}

std::size_t LmdbStore::prefetch(std::span<const std::string_view> keys) {
  const auto txn = environment_->read();
  const auto tree = txn ? environment_->records_in(*txn) : std::nullopt;
  return tree ? prefetch_records(*tree, keys) : 0;
}

void LmdbStore::end_batch() { environment_->end_reading(); }

Result<void> LmdbStore::scan(std::string_view from, const Chooser& choose, const Visitor& visit) {
  return scan(from, from.empty() ? MDB_FIRST : MDB_SET_RANGE, MDB_NEXT, choose, visit);
}

Result<void> LmdbStore::scan_down(std::string_view before, const Chooser& choose, const Visitor& visit) {
  return scan(before, before.empty() ? MDB_LAST : MDB_SET_RANGE, MDB_PREV, choose, visit);
}

Result<void> LmdbStore::scan(std::string_view from, int first, int next, const Chooser& choose,
                             const Visitor& visit) {
  const auto position = [](int operation) { return static_cast<MDB_cursor_op>(operation); };
  end_batch();
  const auto txn = environment_->read();
  if (!txn) return txn.error();
  const Cursor cursor(*txn, environment_->records);
  if (cursor.code() != 0) return failure("cannot open a cursor", cursor.code());
  MDB_val key = to_val(from);
  MDB_val value;
  int code = mdb_cursor_get(cursor.get(), &key, &value, position(first));
  // Downwards it stands on what is not before `from` any more, or behind the last record.
  const bool overshot = next == MDB_PREV && first == MDB_SET_RANGE && (code == 0 || code == MDB_NOTFOUND);
  if (overshot) code = mdb_cursor_get(cursor.get(), &key, &value, code == 0 ? MDB_PREV : MDB_LAST);
  while (code == 0) {
    const Step step = choose(to_view(key));
    if (step == Step::stop) return {};
    if (step == Step::show) {
      const auto record = decode_record(to_view(key), to_view(value));
      if (!record) return environment_->misread(to_view(value), record.error());
      if (!visit(*record)) return {};
    }
    code = mdb_cursor_get(cursor.get(), &key, &value, position(next));
  }
  if (code != MDB_NOTFOUND) return failure("cannot scan", code);
  return {};
}

Position LmdbStore::applied() const { return environment_->applied(); }
Position LmdbStore::reached() const { return environment_->reached; }

Result<void> LmdbStore::scan_expiries(const Expiry& after, const ExpiryVisitor& visit) {
  const auto txn = environment_->read();
  if (!txn) return txn.error();
  const Cursor cursor(*txn, environment_->expiry);
  if (cursor.code() != 0) return failure("cannot open a cursor", cursor.code());
  const std::string last = encode_expiry(after.at_ms, after.key);
  MDB_val key = to_val(last);
  int code = mdb_cursor_get(cursor.get(), &key, nullptr, MDB_SET_RANGE);
  if (code == 0 && to_view(key) == last) code = mdb_cursor_get(cursor.get(), &key, nullptr, MDB_NEXT);
  for (; code == 0; code = mdb_cursor_get(cursor.get(), &key, nullptr, MDB_NEXT)) {
    const auto at_ms = expiry_in(to_view(key));
    if (at_ms && !visit(*at_ms, to_view(key).substr(kExpiryBytes))) return {};
  }
  if (code != MDB_NOTFOUND) return failure("cannot scan", code);
  return {};
}

int LmdbStore::Environment::put_position(MDB_txn* txn, std::string_view name_bytes, Position position) const {
  const std::string bytes = encode_position(position);
  MDB_val name = to_val(name_bytes);
  MDB_val value = to_val(bytes);
  return mdb_put(txn, meta, &name, &value, 0);
}

/// Ends a transaction of the writer: what it leaves in "meta" is what is remembered here.
Result<void> LmdbStore::Environment::commit(Transaction& txn, Position new_applied,
                                            std::optional<Import> new_import) {
  if (new_import && new_import->complete(new_applied)) new_import.reset();
  int code = put_position(txn.get(), "applied", new_applied);
  const std::string encoded = new_import ? encode_import(*new_import) : std::string{};
  MDB_val name = to_val("import");
  MDB_val value = to_val(encoded);
  if (code == 0 && new_import) code = mdb_put(txn.get(), meta, &name, &value, 0);
  if (code == 0 && !new_import && import) code = mdb_del(txn.get(), meta, &name, nullptr);
  if (code == 0) code = txn.commit();
  if (code != 0) return write_failure("cannot commit", code);
  set_applied(new_applied);
  import = std::move(new_import);
  return {};
}

/// Writes records until so many bytes are dirty.
Result<void> LmdbStore::Environment::write_some(MDB_txn* txn, Memtable::Cursor& at, std::size_t bytes) {
  RecordWriter writer(txn, *this);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  for (std::size_t dirty = 0; !at.at_end() && dirty < bytes; at.next()) {
    const Record& record = at.record();
    const int code = record.removed ? writer.remove(at.key())
                                    : writer.put({at.key(), record.version, record.value, record.expires_ms});
    if (code != 0) return write_failure("cannot write a record", code);
    dirty += page_bytes + record.value.size() + (record.expires_ms != 0 ? page_bytes : 0);
  }
  return {};
}

Result<void> LmdbStore::Environment::write_all(MDB_txn* txn, const std::vector<RecordView>& all) {
  RecordWriter writer(txn, *this);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  for (const RecordView& record : all) {
    if (const int code = writer.put(record); code != 0) return write_failure("cannot write a record", code);
  }
  return {};
}

Result<void> LmdbStore::Environment::write(const Memtable& memtable, Position upto, std::size_t bytes) {
  const ReadAhead ahead = read_ahead_for(memtable);
  auto at = memtable.seek();
  do {
    Transaction txn(env, 0);
    if (txn.code() != 0) return failure("cannot begin writing", txn.code());
    const std::uint64_t fits =
        std::max(disk_room(path).free / kTransactionShare, kLeastTransactionPages * page_bytes);
    if (auto written = write_some(txn.get(), at, std::min(bytes, fits)); !written) return written;
    if (!at.at_end() && reached < upto) {
      if (const int code = put_position(txn.get(), "reached", upto); code != 0)
        return write_failure("cannot write a record", code);
    }
    if (auto committed = commit(txn, at.at_end() ? upto : applied(), import); !committed) return committed;
    reached = std::max(reached, upto);
  } while (!at.at_end());
  return {};
}

Result<void> LmdbStore::write(const Memtable& memtable, Position applied) {
  return environment_->attempt(
      [&] { return environment_->write(memtable, applied, options_.transaction_bytes); });
}

std::uint64_t LmdbStore::room() const {
  const DiskRoom disk = disk_room(environment_->path);
  const auto above = [](std::uint64_t all, std::uint64_t kept) { return all - std::min(all, kept); };
  if (disk.free == UINT64_MAX) return UINT64_MAX;
  // The log has no use for free pages in the store's file.
  return std::min(above(disk.free + environment_->free_bytes, disk.reserved),
                  above(disk.free, disk.reserved / 4));
}

std::uint64_t LmdbStore::reusable_bytes() const { return environment_->free_bytes; }

std::uint64_t LmdbStore::records() {
  const auto txn = environment_->read();
  MDB_stat about{};
  return txn && mdb_stat(*txn, environment_->records, &about) == 0 ? about.ms_entries : 0;
}

std::uint64_t LmdbStore::shared_pages() {
  const auto txn = environment_->read();
  MDB_stat about{};
  if (!txn || mdb_stat(*txn, environment_->records, &about) != 0) return 0;
  return std::uint64_t{about.ms_leaf_pages} * about.ms_psize;
}

Result<void> LmdbStore::Environment::begin_import(Position at) {
  Transaction txn(env, 0);
  if (txn.code() != 0) return failure("cannot begin writing", txn.code());
  for (const MDB_dbi database : {records, expiry}) {
    if (const int code = mdb_drop(txn.get(), database, 0); code != 0)
      return write_failure("cannot be emptied", code);
  }
  if (const int code = put_position(txn.get(), "reached", at); code != 0)
    return write_failure("cannot be emptied", code);
  reached = at;
  return commit(txn, at, Import::starting_at(at));
}

Result<void> LmdbStore::begin_import(Position at) {
  return environment_->attempt([&] { return environment_->begin_import(at); });
}

Result<void> LmdbStore::Environment::add_chunk(const std::vector<RecordView>& chunk,
                                               std::string_view next_key, Position at) {
  // After an error the last one may turn out to have come to the disk.
  if (!import) return {};
  DKV_ASSERT(at >= applied());
  Transaction txn(env, 0);
  if (txn.code() != 0) return failure("cannot begin writing", txn.code());
  if (auto written = write_all(txn.get(), chunk); !written) return written;
  Import taken = *import;
  taken.add(chunk, next_key, at);
  return commit(txn, applied(), std::move(taken));
}

Result<void> LmdbStore::import(const std::vector<RecordView>& records, std::string_view next_key,
                               Position at) {
  return environment_->attempt([&] { return environment_->add_chunk(records, next_key, at); });
}

std::optional<Import> LmdbStore::importing() const { return environment_->import; }

}  // namespace dkv
