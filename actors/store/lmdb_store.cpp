#include "actors/store/lmdb_store.hpp"

#include <algorithm>
#include <atomic>
#include <cstring>

#include "actors/store/lmdb_environment.hpp"
#include "actors/store/lmdb_handles.hpp"
#include "actors/store/lmdb_map.hpp"
#include "actors/store/store_format.hpp"

namespace dkv {

using lmdb::failure;
using lmdb::to_val;
using lmdb::to_view;

namespace {

lmdb_layout::Library loaded_library() {
  lmdb_layout::Library library;
  mdb_version(&library.major, &library.minor, nullptr);
  return library;
}

}  // namespace

/// The named databases, and what "meta" says.
struct LmdbStore::Databases {
  const ShardId shard;
  const lmdb_layout::Library library;
  lmdb::Environment env;
  lmdb::Map map;
  MDB_dbi names = 0;  // describes the others
  MDB_dbi records = 0;
  MDB_dbi expiry = 0;
  MDB_dbi meta = 0;
  std::atomic<std::uint64_t> applied_epoch{0};
  std::atomic<std::uint64_t> applied_seq{0};
  std::optional<Import> import;  // the writer's
  Position reached;              // likewise

  Databases(const std::string& path, ShardId of, const LmdbOptions& options)
      : shard(of),
        library(options.library.value_or(loaded_library())),
        env(path, options.min_map_bytes, [this] { return open(); }) {}

  Position applied() const { return {Epoch{applied_epoch}, Seq{applied_seq}}; }
  void set_applied(Position position) {
    applied_epoch = position.epoch.value;
    applied_seq = position.seq.value;
    reached = std::max(reached, position);
  }

  Result<void> open();
  Result<void> check_meta(MDB_txn* txn);
  void locate_map();
  Error misread(std::string_view stored, const Error& error) const;
  std::optional<MappedTree> records_in(MDB_txn* txn) const;
  lmdb::ReadAhead read_ahead_for(const Memtable& memtable) const;
  Result<void> write_some(MDB_txn* txn, Memtable::Cursor& at, std::size_t bytes);
  Result<void> write_all(MDB_txn* txn, const std::vector<RecordView>& all);
  int put_position(MDB_txn* txn, std::string_view name, Position position) const;
  Result<void> commit(lmdb::Transaction& txn, Position new_applied, std::optional<Import> new_import);
  Result<void> write(const Memtable& memtable, Position upto, std::size_t bytes);
  Result<void> begin_import(Position at);
  Result<void> add_chunk(const std::vector<RecordView>& chunk, std::string_view next_key, Position at);
};

/// Writes records, best in their order, and keeps "expiry" true. Must be gone before its transaction is
/// committed.
class LmdbStore::RecordWriter {
 public:
  RecordWriter(MDB_txn* txn, const Databases& databases)
      : txn_(txn), expiry_(databases.expiry), records_(txn, databases.records), code_(records_.code()) {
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
  lmdb::Cursor records_;
  int code_;
  bool any_expire_ = false;
};

Error LmdbStore::Databases::misread(std::string_view stored, const Error& error) const {
  const auto offset = map.offset_of(stored);
  const std::string place = offset ? " at offset " + std::to_string(*offset) : "";
  return {error.code, "store: data.mdb" + place + ": " + error.message};
}

std::optional<MappedTree> LmdbStore::Databases::records_in(MDB_txn* txn) const {
  MDB_val name = to_val("records");
  MDB_val entry;
  return mdb_get(txn, names, &name, &entry) == 0 ? map.tree(to_view(entry)) : std::nullopt;
}

void LmdbStore::Databases::locate_map() {
  map = lmdb::Map(env.get(), library);
  const lmdb::Transaction txn(env.get(), MDB_RDONLY);
  MDB_val format_key = to_val("format");
  MDB_val records_key = to_val("records");
  MDB_val format;
  MDB_val entry;
  if (txn.code() == 0 && mdb_get(txn.get(), meta, &format_key, &format) == 0 &&
      mdb_get(txn.get(), names, &records_key, &entry) == 0)
    map.locate(to_view(format), to_view(entry));
}

/// A checkpoint with a record for each page needs most pages, and would wait for each that is not in the page
/// cache. A smaller one has no use for their neighbours.
lmdb::ReadAhead LmdbStore::Databases::read_ahead_for(const Memtable& memtable) const {
  const lmdb::Transaction txn(env.get(), MDB_RDONLY);
  MDB_stat about{};
  const bool helps = txn.code() == 0 && mdb_stat(txn.get(), records, &about) == 0 &&
                     memtable.size() >= about.ms_leaf_pages + about.ms_overflow_pages;
  return lmdb::ReadAhead(helps ? map.bytes() : std::span<char>());
}

Result<void> LmdbStore::Databases::check_meta(MDB_txn* txn) {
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
    if (code != 0) return failure("cannot write metadata", code);
    return {};
  }
  if (code != 0) return failure("cannot read metadata", code);
  if (found != kStoreFormat) {
    return Error{Errc::wrong_version, "store: format version " + std::string(found) +
                                          " is not supported; this release reads version " +
                                          std::string(kStoreFormat)};
  }
  if (lookup("shard", found) != 0 || found != own_shard) {
    return Error{Errc::in_use,
                 "store: data.mdb belongs to shard number " + std::string(found) + ", not " + own_shard};
  }
  const Error unreadable{Errc::corrupt, "store: the checkpoint position is damaged; run distrikv check"};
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
    if (!import) return Error{Errc::corrupt, "store: the snapshot progress is damaged; run distrikv check"};
  }
  return {};
}

Result<void> LmdbStore::Databases::open() {
  map = {};
  lmdb::Transaction txn(env.get(), 0);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  int code = mdb_dbi_open(txn.get(), "records", MDB_CREATE, &records);
  if (code == 0) code = mdb_dbi_open(txn.get(), "expiry", MDB_CREATE, &expiry);
  if (code == 0) code = mdb_dbi_open(txn.get(), "meta", MDB_CREATE, &meta);
  if (code == 0) code = mdb_dbi_open(txn.get(), nullptr, 0, &names);
  if (code != 0) return failure("cannot open the databases", code);
  if (auto checked = check_meta(txn.get()); !checked) return checked;
  code = txn.commit();
  if (code != 0) return failure("cannot commit", code);
  locate_map();
  return {};
}

LmdbStore::LmdbStore(std::unique_ptr<Databases> databases, LmdbOptions options)
    : databases_(std::move(databases)), options_(options) {}
LmdbStore::~LmdbStore() = default;

Result<std::unique_ptr<LmdbStore>> LmdbStore::open(const std::string& path, ShardId shard,
                                                   LmdbOptions options) {
  auto databases = std::make_unique<Databases>(path, shard, options);
  if (auto opened = databases->env.open(); !opened) return opened.error();
  return std::unique_ptr<LmdbStore>(new LmdbStore(std::move(databases), options));
}

Result<std::optional<StoredRecord>> LmdbStore::get(std::string_view key, std::size_t most_bytes) {
  const auto stored = find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<StoredRecord>{};
  if (const std::size_t size = value_size(*stored); size > most_bytes)
    return std::optional(StoredRecord{head_in(*stored).version, size, {}, head_in(*stored).expires_ms});
  const auto record = decode_record(key, *stored);
  if (!record) return databases_->misread(*stored, record.error());
  return std::optional(StoredRecord::of(*record, most_bytes));
}

Result<std::optional<RecordHead>> LmdbStore::head_of(std::string_view key, Check check) {
  const auto stored = find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<RecordHead>{};
  if (check == Check::header) return std::optional(head_in(*stored));
  const auto record = decode_record(key, *stored);
  if (!record) return databases_->misread(*stored, record.error());
  return std::optional(RecordHead{record->version, record->expires_ms});
}

Result<std::string_view> LmdbStore::find(std::string_view key) {
  auto txn = databases_->env.read();
  if (!txn) return txn.error();
  MDB_val wanted = to_val(key);
  MDB_val found;
  const int code = mdb_get(*txn, databases_->records, &wanted, &found);
  if (code == MDB_NOTFOUND) return std::string_view{};
  if (code != 0) return failure("cannot read a record", code);
  return to_view(found);
}

std::size_t LmdbStore::prefetch(std::span<const std::string_view> keys) {
  const auto txn = databases_->env.read();
  const auto tree = txn ? databases_->records_in(*txn) : std::nullopt;
  return tree ? prefetch_records(*tree, keys) : 0;
}

void LmdbStore::end_batch() { databases_->env.end_reading(); }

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
  const auto txn = databases_->env.read();
  if (!txn) return txn.error();
  const lmdb::Cursor cursor(*txn, databases_->records);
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
      if (!record) return databases_->misread(to_view(value), record.error());
      if (!visit(*record)) return {};
    }
    code = mdb_cursor_get(cursor.get(), &key, &value, position(next));
  }
  if (code != MDB_NOTFOUND) return failure("cannot scan", code);
  return {};
}

Position LmdbStore::applied() const { return databases_->applied(); }
Position LmdbStore::reached() const { return databases_->reached; }

Result<void> LmdbStore::scan_expiries(const Expiry& after, const ExpiryVisitor& visit) {
  const auto txn = databases_->env.read();
  if (!txn) return txn.error();
  const lmdb::Cursor cursor(*txn, databases_->expiry);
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

int LmdbStore::Databases::put_position(MDB_txn* txn, std::string_view name_bytes, Position position) const {
  const std::string bytes = encode_position(position);
  MDB_val name = to_val(name_bytes);
  MDB_val value = to_val(bytes);
  return mdb_put(txn, meta, &name, &value, 0);
}

/// Ends a transaction of the writer: what it leaves in "meta" is what is remembered here.
Result<void> LmdbStore::Databases::commit(lmdb::Transaction& txn, Position new_applied,
                                          std::optional<Import> new_import) {
  if (new_import && new_import->complete(new_applied)) new_import.reset();
  int code = put_position(txn.get(), "applied", new_applied);
  const std::string encoded = new_import ? encode_import(*new_import) : std::string{};
  MDB_val name = to_val("import");
  MDB_val value = to_val(encoded);
  if (code == 0 && new_import) code = mdb_put(txn.get(), meta, &name, &value, 0);
  if (code == 0 && !new_import && import) code = mdb_del(txn.get(), meta, &name, nullptr);
  if (code == 0) code = txn.commit();
  if (code != 0) return env.write_failure("cannot commit", code);
  set_applied(new_applied);
  import = std::move(new_import);
  return {};
}

/// Writes records until so many bytes are dirty.
Result<void> LmdbStore::Databases::write_some(MDB_txn* txn, Memtable::Cursor& at, std::size_t bytes) {
  RecordWriter writer(txn, *this);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  const std::size_t page_bytes = env.page_bytes();
  for (std::size_t dirty = 0; !at.at_end() && dirty < bytes; at.next()) {
    const Record& record = at.record();
    const int code = record.removed ? writer.remove(at.key())
                                    : writer.put({at.key(), record.version, record.value, record.expires_ms});
    if (code != 0) return env.write_failure("cannot write a record", code);
    dirty += page_bytes + record.value.size() + (record.expires_ms != 0 ? page_bytes : 0);
  }
  return {};
}

Result<void> LmdbStore::Databases::write_all(MDB_txn* txn, const std::vector<RecordView>& all) {
  RecordWriter writer(txn, *this);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  for (const RecordView& record : all) {
    if (const int code = writer.put(record); code != 0)
      return env.write_failure("cannot write a record", code);
  }
  return {};
}

Result<void> LmdbStore::Databases::write(const Memtable& memtable, Position upto, std::size_t bytes) {
  const lmdb::ReadAhead ahead = read_ahead_for(memtable);
  auto at = memtable.seek();
  do {
    lmdb::Transaction txn(env.get(), 0);
    if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
    const std::uint64_t fits = env.transaction_room();
    if (auto written = write_some(txn.get(), at, std::min(bytes, fits)); !written) return written;
    if (!at.at_end() && reached < upto) {
      if (const int code = put_position(txn.get(), "reached", upto); code != 0)
        return env.write_failure("cannot write a record", code);
    }
    if (auto committed = commit(txn, at.at_end() ? upto : applied(), import); !committed) return committed;
    reached = std::max(reached, upto);
  } while (!at.at_end());
  return {};
}

Result<void> LmdbStore::write(const Memtable& memtable, Position applied) {
  return databases_->env.attempt(
      [&] { return databases_->write(memtable, applied, options_.transaction_bytes); });
}

std::uint64_t LmdbStore::room() const { return databases_->env.room(); }

std::uint64_t LmdbStore::reusable_bytes() const { return databases_->env.reusable_bytes(); }

std::uint64_t LmdbStore::records() {
  const auto txn = databases_->env.read();
  MDB_stat about{};
  return txn && mdb_stat(*txn, databases_->records, &about) == 0 ? about.ms_entries : 0;
}

std::uint64_t LmdbStore::bytes() {
  const auto txn = databases_->env.read();
  MDB_stat about{};
  if (!txn || mdb_stat(*txn, databases_->records, &about) != 0) return 0;
  return (std::uint64_t{about.ms_leaf_pages} + about.ms_overflow_pages) * about.ms_psize;
}

std::uint64_t LmdbStore::shared_pages() {
  const auto txn = databases_->env.read();
  MDB_stat about{};
  if (!txn || mdb_stat(*txn, databases_->records, &about) != 0) return 0;
  return std::uint64_t{about.ms_leaf_pages} * about.ms_psize;
}

Result<void> LmdbStore::Databases::begin_import(Position at) {
  lmdb::Transaction txn(env.get(), 0);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  for (const MDB_dbi database : {records, expiry}) {
    if (const int code = mdb_drop(txn.get(), database, 0); code != 0)
      return env.write_failure("cannot delete all records", code);
  }
  if (const int code = put_position(txn.get(), "reached", at); code != 0)
    return env.write_failure("cannot delete all records", code);
  reached = at;
  return commit(txn, at, Import::starting_at(at));
}

Result<void> LmdbStore::begin_import(Position at) {
  return databases_->env.attempt([&] { return databases_->begin_import(at); });
}

Result<void> LmdbStore::Databases::add_chunk(const std::vector<RecordView>& chunk, std::string_view next_key,
                                             Position at) {
  // After an error the last one may turn out to have come to the disk.
  if (!import) return {};
  DKV_ASSERT(at >= applied());
  lmdb::Transaction txn(env.get(), 0);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  if (auto written = write_all(txn.get(), chunk); !written) return written;
  Import taken = *import;
  taken.add(chunk, next_key, at);
  return commit(txn, applied(), std::move(taken));
}

Result<void> LmdbStore::import(const std::vector<RecordView>& records, std::string_view next_key,
                               Position at) {
  return databases_->env.attempt([&] { return databases_->add_chunk(records, next_key, at); });
}

std::optional<Import> LmdbStore::importing() const { return databases_->import; }

}  // namespace dkv
