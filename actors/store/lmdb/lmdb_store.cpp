#include "actors/store/lmdb/lmdb_store.hpp"

#include <algorithm>
#include <atomic>

#include "actors/store/checkpoint_turn.hpp"
#include "actors/store/lmdb/writing/commit_pacer.hpp"
#include "actors/store/lmdb/compression/dictionary_trainer.hpp"
#include "actors/store/lmdb/environment.hpp"
#include "actors/store/lmdb/handles.hpp"
#include "actors/store/lmdb/checks/lookup_guard.hpp"
#include "actors/store/lmdb/format/map.hpp"
#include "actors/store/lmdb/writing/outcomes.hpp"
#include "actors/store/lmdb/writing/record_writer.hpp"
#include "actors/store/lmdb/checks/scan_guard.hpp"
#include "actors/store/lmdb/checks/scrub.hpp"
#include "actors/store/lmdb/space/space.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/loading/write_loader.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

using lmdb::failure;
using lmdb::read_failure;
using lmdb::to_val;
using lmdb::to_view;
using lmdb::Tree;

namespace {

// A checkpoint drops this many outcomes more than it writes records, at most. Writers may be waiting for it.
constexpr std::size_t kExtraPurgedOutcomes = 4'000'000;
// 4 MiB, for 4 GiB of the file.
constexpr std::size_t kPagesPerReaderMemo = std::size_t{1} << 20;

// A smaller checkpoint may take the last bytes of the disk. It lets the log be trimmed.
constexpr std::size_t kSmallCheckpointBytes = std::size_t{64} << 10;

// Its headers in a half-empty page, and its place in a run.
constexpr std::size_t kBytesPerRecord = 160;

// Branches, the metadata and the free list, about.
constexpr std::size_t kPagesPerCommit = 16;

/// Where room is scarce, a checkpoint writes its removals first, and then the records that the store lacks.
enum class CheckpointPass : std::uint8_t { all, removals, missing };

struct WriteLimits {
  CheckpointPass pass = CheckpointPass::all;
  std::size_t dirty_bytes = 0;             // the transaction ends after this
  std::uint64_t value_bytes = UINT64_MAX;  // and before this
};

lmdb_layout::Library loaded_library() {
  lmdb_layout::Library library;
  mdb_version(&library.major, &library.minor, nullptr);
  return library;
}

/// Writes the records of one transaction, and returns how many it has passed. Errors: disk_full if not even
/// the first one fits.
Result<std::size_t> write_some(lmdb::WriteTransaction& txn, Memtable::Cursor& at,
                               const OutcomeExpiry& expired, lmdb::WriteLoader& loader,
                               const WriteLimits& limits, lmdb::RecordEncoder& encoder) {
  lmdb::RecordWriter writer(txn, encoder);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  const std::size_t page_bytes = txn.page_bytes();
  const MappedTree* committed = txn.committed().mapped(Tree::records);
  std::vector<RecordView> outcomes;
  // Where space is short, each record is taken to change a page of its own.
  const bool counts_pages = committed != nullptr && limits.pass == CheckpointPass::all;
  const auto copied_bytes = [&] { return counts_pages ? txn.changed_pages() * page_bytes : 0; };
  std::size_t passed = 0;
  for (std::size_t dirty = 0; !at.at_end() && dirty + copied_bytes() < limits.dirty_bytes;
       at.next(), ++passed) {
    if (committed != nullptr) loader.before_write(*committed, at);
    const Record& record = at.record();
    const RecordView view{at.key(), record.version, record.value, record.expires_ms};
    const bool is_outcome = is_outcome_key(view.key);
    const bool is_gone = record.removed || (is_outcome && expired.covers(view.expires_ms));
    if (limits.pass == CheckpointPass::removals && !record.removed) continue;
    if (limits.pass == CheckpointPass::missing && (record.removed || (!is_gone && writer.has(view))))
      continue;
    if (!is_gone && dirty + view.value.size() >= limits.value_bytes) {
      if (dirty == 0) return failure("cannot write a record", ENOSPC);
      break;
    }
    if (is_outcome && !is_gone) {
      const std::string_view previous = outcomes.empty() ? std::string_view() : outcomes.back().key;
      dirty += lmdb::outcome_cost(previous, view.key, page_bytes) + view.value.size();
      outcomes.push_back(view);
      continue;
    }
    if (const int code = is_gone ? writer.remove(view.key) : writer.put(view); code != 0)
      return txn.failure("cannot write a record", code);
    // Splits may leave its page half empty.
    const std::size_t beside_value = kBytesPerRecord + 2 * view.key.size() + view.value.size();
    dirty += (counts_pages ? std::min(beside_value, page_bytes) : page_bytes) + view.value.size() +
             (record.expires_ms != 0 ? page_bytes : 0);
  }
  if (const int code = writer.flush(); code != 0) return txn.failure("cannot write a record", code);
  if (const int code = lmdb::put_outcomes(txn, outcomes); code != 0)
    return txn.failure("cannot write a record", code);
  return passed;
}

Result<void> write_all(lmdb::WriteTransaction& txn, const std::vector<RecordView>& all,
                       lmdb::RecordEncoder& encoder) {
  lmdb::RecordWriter writer(txn, encoder);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  for (const RecordView& record : all) {
    if (const int code = writer.put(record); code != 0) return txn.failure("cannot write a record", code);
  }
  if (const int code = writer.flush(); code != 0) return txn.failure("cannot write a record", code);
  return {};
}

}  // namespace

/// The named databases, and what "meta" says.
struct LmdbStore::Databases {
  const ShardId shard;
  const lmdb_layout::Library library;
  lmdb::Environment env;
  lmdb::CommitPacer pacer;
  ScanStreams scan_streams;                   // the reader's
  lmdb::CheckMemo memo{kPagesPerReaderMemo};  // likewise
  lmdb::LookupGuard lookups{memo};            // likewise
  std::atomic<std::uint64_t> applied_epoch{0};
  std::atomic<std::uint64_t> applied_seq{0};
  std::optional<Import> import;  // the writer's
  Position reached;              // likewise
  lmdb::Space space;             // likewise
  lmdb::DictionaryTrainer trainer{env};  // likewise

  Databases(const std::string& path, ShardId of, const LmdbOptions& options)
      : shard(of),
        library(options.library.value_or(loaded_library())),
        env(path, library, options.min_map_bytes, [this](MDB_txn* txn) { return check_meta(txn); }),
        space(env, import,
              {library, options.min_map_bytes, options.transaction_bytes}) {}

  Position applied() const { return {Epoch{applied_epoch}, Seq{applied_seq}}; }
  void set_applied(Position position) {
    applied_epoch = position.epoch.value;
    applied_seq = position.seq.value;
    reach(position);
  }
  /// Assigns only a new value, because the reader may look at it while the environment is opened again.
  void reach(Position position) {
    if (reached < position) reached = position;
  }

  Result<void> check_meta(MDB_txn* txn);

  // The reader's thread.
  /// As it is stored, unchecked; of `data` null where there is none. Until end_batch().
  Result<std::string_view> find(std::string_view key);
  Result<RecordView> decode(const lmdb::CommitView& view, std::string_view key, std::string_view stored,
                            std::string& buffer);
  Result<RecordHead> head_of(std::string_view key, std::string_view stored, Check check);
  void start_guard(std::optional<lmdb::ScanGuard>& guard, const MappedTree* tree, bool is_up,
                   Uncached* missing);
  MDB_stat sizes_of_records();

  // The writer's thread.
  Result<void> attempt(const std::function<Result<void>()>& write);
  lmdb::ReadAhead read_ahead_for(const Memtable& memtable) const;
  Result<void> purge_outcomes(const Memtable& memtable, std::size_t bytes);
  int put_meta(MDB_txn* txn, std::string_view name, std::string_view bytes) const;
  Result<void> commit(lmdb::WriteTransaction& txn, Position new_applied, std::optional<Import> new_import,
                      Position new_reached = {});
  Result<void> write(const Memtable& memtable, Position upto, std::size_t bytes, CheckpointPass pass);
  Result<void> write_sparingly(const Memtable& memtable, Position upto, std::size_t bytes);
  Result<void> begin_import(Position at);
  Result<void> add_chunk(const std::vector<RecordView>& chunk, std::string_view next_key, Position at);
};

/// There is no guard if the page format is unknown. Without `missing` the scan may wait for the disk.
void LmdbStore::Databases::start_guard(std::optional<lmdb::ScanGuard>& guard, const MappedTree* tree,
                                       bool is_up, Uncached* missing) {
  if (tree == nullptr) return;
  std::optional<lmdb::ScanCache> cache;
  if (missing != nullptr) cache.emplace(lmdb::ScanCache{env.reader_cache(), scan_streams, *missing});
  guard.emplace(*tree, memo, is_up, cache);
}

/// A checkpoint with a record for each page needs most pages, and would wait for each that is not in the page
/// cache. A smaller one has no use for their neighbours.
lmdb::ReadAhead LmdbStore::Databases::read_ahead_for(const Memtable& memtable) const {
  const MDB_stat& about = env.latest()->sizes(Tree::records);
  const bool helps = memtable.size() >= about.ms_leaf_pages + about.ms_overflow_pages;
  return lmdb::ReadAhead(helps ? env.trees().map.bytes() : std::span<char>());
}

Result<void> LmdbStore::Databases::check_meta(MDB_txn* txn) {
  const MDB_dbi meta = env.trees().meta;
  const auto lookup = [&](std::string_view name, std::string_view& out) {
    MDB_val key = to_val(name);
    MDB_val value;
    const int code = mdb_get(txn, meta, &key, &value);
    if (code == 0) out = to_view(value);
    return code;
  };
  const std::string own_shard = std::to_string(shard.value);
  std::string_view found;
  int code = lookup("format", found);
  if (code == MDB_NOTFOUND) {
    code = put_meta(txn, "format", kStoreFormat);
    if (code == 0) code = put_meta(txn, "shard", own_shard);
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
    reach(*position);
  }
  import.reset();
  if (lookup("import", found) == 0) {
    import = decode_import(found);
    if (!import) return Error{Errc::corrupt, "store: the snapshot progress is damaged; run distrikv check"};
  }
  return {};
}

LmdbStore::LmdbStore(std::unique_ptr<Databases> databases, LmdbOptions options)
    : databases_(std::move(databases)), options_(options) {}
LmdbStore::~LmdbStore() = default;

Result<std::unique_ptr<LmdbStore>> LmdbStore::open(const std::string& path, ShardId shard,
                                                   LmdbOptions options) {
  auto databases = std::make_unique<Databases>(path, shard, options);
  if (auto opened = databases->env.open(); !opened) return opened.error();
  databases->env.copy_dictionary();
  return std::unique_ptr<LmdbStore>(new LmdbStore(std::move(databases), options));
}

Result<std::optional<StoredRecord>> LmdbStore::get(std::string_view key, std::size_t most_bytes) {
  const auto stored = databases_->find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<StoredRecord>{};
  if (value_size(*stored) > most_bytes) {
    const auto head = databases_->head_of(key, *stored, Check::header);
    if (!head) return head.error();
    return std::optional(StoredRecord{head->version, head->size, {}, head->expires_ms});
  }
  std::string value;
  const auto record = databases_->decode(**databases_->env.read(), key, *stored, value);
  if (!record) return record.error();
  return std::optional(StoredRecord{record->version, record->value.size(),
                                    value.empty() ? std::string(record->value) : std::move(value),
                                    record->expires_ms});
}

Result<std::optional<RecordHead>> LmdbStore::head_of(std::string_view key, Check check) {
  const auto stored = databases_->find(key);
  if (!stored) return stored.error();
  if (stored->data() == nullptr) return std::optional<RecordHead>{};
  const auto head = databases_->head_of(key, *stored, check);
  if (!head) return head.error();
  return std::optional(*head);
}

Result<std::string_view> LmdbStore::Databases::find(std::string_view key) {
  const auto view = env.read();
  if (!view) return view.error();
  if (const MappedTree* tree = (*view)->mapped(Tree::records)) {
    if (auto checked = lookups.before_get(*tree, key); !checked) return checked.error();
  }
  MDB_val wanted = to_val(key);
  MDB_val found;
  const int code = mdb_get((*view)->for_reader(), env.trees().records, &wanted, &found);
  if (code == MDB_NOTFOUND) return std::string_view{};
  if (code != 0) return read_failure("cannot read a record", code);
  return to_view(found);
}

Result<RecordView> LmdbStore::Databases::decode(const lmdb::CommitView& view, std::string_view key,
                                                std::string_view stored, std::string& buffer) {
  auto record = decode_record(key, stored, view.dictionary().get(), buffer);
  memo.count_checked(std::max(stored.size(), record ? record->value.size() : 0));
  if (!record) record = env.trees().map.locate_error(stored, record.error());
  return record;
}

/// Of what find() has returned.
Result<RecordHead> LmdbStore::Databases::head_of(std::string_view key, std::string_view stored, Check check) {
  const MappedTree* tree = (*env.read())->mapped(Tree::records);
  if (tree != nullptr) {
    lmdb::TreeChecker checker(*tree, memo);
    if (checker.check_head(key, stored, check) == lmdb::Reach::damaged) return checker.error();
    return head_in(stored);
  }
  memo.count_checked(stored.size());
  return verify_record(key, stored);
}

std::size_t LmdbStore::prefetch(std::span<const std::string_view> keys, std::size_t whole_records,
                                Uncached* missing, Check check) {
  const auto view = databases_->env.read();
  const MappedTree* tree = view ? (*view)->mapped(Tree::records) : nullptr;
  if (tree == nullptr) return 0;
  if (missing == nullptr) return databases_->lookups.prefetch(*tree, keys, nullptr);
  const CacheCheck cached{databases_->env.reader_cache(), *missing, whole_records, check == Check::record};
  return databases_->lookups.prefetch(*tree, keys, &cached);
}

void LmdbStore::end_batch() {
  databases_->lookups.forget();
  databases_->env.end_reading();
}

std::uint64_t LmdbStore::checked_bytes() const { return databases_->memo.checked_bytes(); }

void LmdbStore::enable_head_checksums() { databases_->env.enable_head_checksums(); }

void LmdbStore::set_compression(bool is_on) { databases_->env.set_compression(is_on); }

Result<void> LmdbStore::scan_cached(std::string_view from, bool is_up, const Chooser& choose,
                                    const Visitor& visit, Uncached* missing) {
  const MDB_cursor_op first = !from.empty() ? MDB_SET_RANGE : is_up ? MDB_FIRST : MDB_LAST;
  const MDB_cursor_op next = is_up ? MDB_NEXT : MDB_PREV;
  end_batch();
  const auto view = databases_->env.read();
  if (!view) return view.error();
  const lmdb::Cursor cursor((*view)->for_reader(), databases_->env.trees().records);
  if (cursor.code() != 0) return read_failure("cannot open a cursor", cursor.code());
  std::optional<lmdb::ScanGuard> guard;
  databases_->start_guard(guard, (*view)->mapped(Tree::records), is_up, missing);
  if (guard && !guard->seek(from)) return guard->result();
  MDB_val key = to_val(from);
  MDB_val value;
  int code = mdb_cursor_get(cursor.get(), &key, &value, first);
  // Downwards it stands on what is not before `from` any more, or behind the last record.
  const bool overshot = next == MDB_PREV && first == MDB_SET_RANGE && (code == 0 || code == MDB_NOTFOUND);
  if (overshot) code = mdb_cursor_get(cursor.get(), &key, &value, code == 0 ? MDB_PREV : MDB_LAST);
  std::string buffer;
  while (code == 0) {
    const Step step = choose(to_view(key));
    const Check check = step == Step::show_head ? Check::record : Check::header;
    if (guard && !(step == Step::show ? guard->read() : guard->pass(check))) return guard->result();
    if (step == Step::stop) return {};
    if (step == Step::show_head && guard) {
      if (!visit(record_in(to_view(key), to_view(value)))) return {};
    } else if (step != Step::skip) {
      const auto record = databases_->decode(**view, to_view(key), to_view(value), buffer);
      if (!record) return record.error();
      if (!visit(*record)) return {};
    }
    if (guard && !guard->step()) return guard->result();
    code = mdb_cursor_get(cursor.get(), &key, &value, next);
  }
  if (code != MDB_NOTFOUND) return read_failure("cannot scan", code);
  return {};
}

Position LmdbStore::applied() const { return databases_->applied(); }
Position LmdbStore::reached() const { return databases_->reached; }

Result<void> LmdbStore::scan_expiries(const Expiry& after, const ExpiryVisitor& visit, Uncached* missing) {
  const auto view = databases_->env.read();
  if (!view) return view.error();
  const lmdb::Cursor cursor((*view)->for_reader(), databases_->env.trees().expiry);
  if (cursor.code() != 0) return read_failure("cannot open a cursor", cursor.code());
  const std::string last = encode_expiry(after.at_ms, after.key);
  std::optional<lmdb::ScanGuard> guard;
  databases_->start_guard(guard, (*view)->mapped(Tree::expiry), true, missing);
  if (guard && !guard->seek(last)) return guard->result();
  MDB_val key = to_val(last);
  int code = mdb_cursor_get(cursor.get(), &key, nullptr, MDB_SET_RANGE);
  for (; code == 0; code = mdb_cursor_get(cursor.get(), &key, nullptr, MDB_NEXT)) {
    if (guard && !guard->pass()) return guard->result();
    const auto at_ms = to_view(key) == last ? std::nullopt : expiry_in(to_view(key));
    if (at_ms && !visit(*at_ms, to_view(key).substr(kExpiryBytes))) return {};
    if (guard && !guard->step()) return guard->result();
  }
  if (code != MDB_NOTFOUND) return read_failure("cannot scan", code);
  return {};
}

int LmdbStore::Databases::put_meta(MDB_txn* txn, std::string_view name, std::string_view bytes) const {
  MDB_val key = to_val(name);
  MDB_val value = to_val(bytes);
  return mdb_put(txn, env.trees().meta, &key, &value, 0);
}

/// Ends a transaction of the writer: what it leaves in "meta" is what is remembered here.
Result<void> LmdbStore::Databases::commit(lmdb::WriteTransaction& txn, Position new_applied,
                                          std::optional<Import> new_import, Position new_reached) {
  if (new_import && new_import->complete(new_applied)) new_import.reset();
  int code = txn.put_meta("applied", encode_position(new_applied));
  if (code == 0 && new_import) code = txn.put_meta("import", encode_import(*new_import));
  MDB_val name = to_val("import");
  if (code == 0 && !new_import && import) code = mdb_del(txn.get(), env.trees().meta, &name, nullptr);
  if (code != 0) return txn.failure("cannot commit", code);
  return txn.commit([&] {
    set_applied(new_applied);
    reach(new_reached);
    import = std::move(new_import);
  });
}

Result<void> LmdbStore::Databases::attempt(const std::function<Result<void>()>& write) {
  if (auto synced = space.sync_name(); !synced) return synced;
  return env.attempt(write);
}

/// It precedes the memtable's records, which then reuse the pages.
Result<void> LmdbStore::Databases::purge_outcomes(const Memtable& memtable, std::size_t bytes) {
  lmdb::WriteLoader loader(env.trees().map.page_cache());
  lmdb::OutcomePurge purge{memtable.outcomes().horizon_ms, memtable.size() + kExtraPurgedOutcomes};
  while (purge.left > 0) {
    lmdb::WriteTransaction txn(env);
    if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
    const int code = lmdb::purge_outcomes(txn, {loader, env.trees().map.bytes()}, purge,
                                          std::clamp<std::size_t>(bytes, 1, env.transaction_room()));
    if (code != 0) return txn.failure("cannot delete expired outcomes", code);
    if (auto committed = commit(txn, applied(), import); !committed) return committed;
  }
  return {};
}

Result<void> LmdbStore::Databases::write(const Memtable& memtable, Position upto, std::size_t bytes,
                                         CheckpointPass pass) {
  // A compaction repeats only the memtable's records in its new file, so outcomes wait for a later horizon.
  const OutcomeExpiry expired = space.is_compacting() ? OutcomeExpiry{} : memtable.outcomes();
  if (expired.horizon_ms != 0 && pass != CheckpointPass::missing) {
    if (auto purged = purge_outcomes(memtable, bytes); !purged) return purged;
  }
  const auto offer = [&](lmdb::ValueSample& sample) {
    for (auto at = memtable.seek(); !at.at_end(); at.next()) sample.add(at.key(), at.record().value);
  };
  if (pass != CheckpointPass::removals) {
    if (auto trained = trainer.before_write(memtable.bytes(), offer); !trained) return trained;
  }
  lmdb::RecordEncoder encoder = env.encoder();
  const lmdb::ReadAhead ahead = read_ahead_for(memtable);
  lmdb::WriteLoader loader(env.trees().map.page_cache());
  auto at = memtable.seek();
  double progress = 0;
  do {
    lmdb::WriteTransaction txn(env);
    if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
    WriteLimits limits{pass, std::min(bytes, env.transaction_room())};
    if (pass == CheckpointPass::all) {
      limits.dirty_bytes = pacer.next_bytes(progress, txn.committed().cost_bytes(), limits.dirty_bytes,
                                            std::chrono::steady_clock::now());
    }
    if (pass == CheckpointPass::missing && memtable.bytes() > kSmallCheckpointBytes)
      limits.value_bytes = env.value_room();
    const auto passed = write_some(txn, at, expired, loader, limits, encoder);
    if (!passed) return passed.error();
    progress += static_cast<double>(*passed) / static_cast<double>(memtable.size() + 1);
    const bool is_complete = at.at_end() && pass != CheckpointPass::removals;
    if (!is_complete && reached < upto) {
      if (const int code = txn.put_meta("reached", encode_position(upto)); code != 0)
        return txn.failure("cannot write a record", code);
    }
    if (auto committed = commit(txn, is_complete ? upto : applied(), import, upto); !committed)
      return committed;
  } while (!at.at_end());
  return {};
}

/// A transaction needs new pages before it frees old ones. So each pass returns what it has freed.
Result<void> LmdbStore::Databases::write_sparingly(const Memtable& memtable, Position upto,
                                                   std::size_t bytes) {
  // LMDB reuses pages after two more transactions.
  const std::uint64_t copied =
      std::min((2 * memtable.size() + kPagesPerCommit) * env.page_bytes(), 3 * env.transaction_room());
  const CheckpointTurn turn(memtable.bytes() + copied, [&] { return env.free_disk_bytes(); });
  const auto release = [&] {
    // Damage stops checkpoints only if they reach it. The scrub reports it.
    auto released = space.release_free_pages();
    return !released && released.error().code == Errc::corrupt ? Result<void>{} : released;
  };
  // This also checks the free list before the first write takes pages from it.
  if (auto released = env.has_sound_free_list() ? Result<void>{} : release(); !released) return released;
  const auto run = [&](CheckpointPass pass) {
    auto written = attempt([&] { return write(memtable, upto, bytes, pass); });
    if (!written && written.error().code != Errc::disk_full) return written;
    auto released = release();
    return released ? written : released;
  };
  auto removal = memtable.seek();
  while (!removal.at_end() && !removal.record().removed) removal.next();
  if (!removal.at_end() || memtable.outcomes().horizon_ms != 0) {
    if (auto removed = run(CheckpointPass::removals); !removed) {
      Error error = removed.error();
      if (error.code == Errc::disk_full) error.message += "; deletes make room only once 1 MiB is free";
      return error;
    }
  }
  auto written = run(CheckpointPass::missing);
  // The records that it has replaced may have made room.
  return written || written.error().code != Errc::disk_full ? written : run(CheckpointPass::missing);
}

Result<void> LmdbStore::write(const Memtable& memtable, Position applied) {
  const std::size_t bytes = options_.transaction_bytes;
  const auto write_at_once = [&] { return databases_->write(memtable, applied, bytes, CheckpointPass::all); };
  auto written = databases_->env.is_room_scarce() ? databases_->write_sparingly(memtable, applied, bytes)
                                                  : databases_->attempt(write_at_once);
  databases_->space.on_checkpoint(memtable, written);
  return written;
}

void LmdbStore::note_writes(double fill) {
  databases_->pacer.note_writes(fill, std::chrono::steady_clock::now());
}

StoreSpace* LmdbStore::space() { return &databases_->space; }

std::uint64_t LmdbStore::room() const { return databases_->env.room(); }

DiskLevel LmdbStore::disk_level() const { return databases_->env.disk_level(); }

std::uint64_t LmdbStore::reusable_bytes() const { return databases_->env.reusable_bytes(); }

MDB_stat LmdbStore::Databases::sizes_of_records() {
  const auto view = env.read();
  return view ? (*view)->sizes(Tree::records) : MDB_stat{};
}

std::uint64_t LmdbStore::records() { return databases_->sizes_of_records().ms_entries; }

std::uint64_t LmdbStore::bytes() {
  const auto view = databases_->env.read();
  if (!view) return 0;
  const MDB_stat& about = (*view)->sizes(Tree::records);
  return (std::uint64_t{about.ms_leaf_pages} + about.ms_overflow_pages) * about.ms_psize +
         (*view)->saved_bytes();
}

std::uint64_t LmdbStore::shared_pages() {
  const MDB_stat about = databases_->sizes_of_records();
  return std::uint64_t{about.ms_leaf_pages} * about.ms_psize;
}

Result<ScrubStep> LmdbStore::scrub(std::string_view resume_at, ScrubReads reads) {
  if (!lmdb_layout::is_known(databases_->library))
    return Error{Errc::wrong_version, "store: cannot scrub the pages of this version of LMDB"};
  if (resume_at.empty()) databases_->env.copy_dictionary();
  auto step = lmdb::scrub_some(databases_->env.folder(), resume_at, reads);
  if (!step && step.error().code == Errc::corrupt) databases_->env.keep_free_pages();
  return step;
}

ScrubProgress LmdbStore::load_scrub_progress() { return lmdb::load_scrub_progress(databases_->env.folder()); }

void LmdbStore::save_scrub_progress(const ScrubProgress& progress) {
  lmdb::save_scrub_progress(databases_->env.folder(), progress);
}

Result<void> LmdbStore::Databases::begin_import(Position at) {
  lmdb::WriteTransaction txn(env);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    if (const int code = txn.drop(tree); code != 0) return txn.failure("cannot delete all records", code);
  }
  if (const int code = txn.put_meta("reached", encode_position(at)); code != 0)
    return txn.failure("cannot delete all records", code);
  reached = at;
  return commit(txn, at, Import::starting_at(at));
}

Result<void> LmdbStore::begin_import(Position at) {
  databases_->space.on_import();
  return databases_->attempt([&] { return databases_->begin_import(at); });
}

Result<void> LmdbStore::Databases::add_chunk(const std::vector<RecordView>& chunk, std::string_view next_key,
                                             Position at) {
  // After an error the last one may turn out to have come to the disk.
  if (!import) return {};
  DKV_ASSERT(at >= applied());
  std::size_t bytes = 0;
  for (const RecordView& record : chunk) bytes += record.value.size();
  const auto offer = [&](lmdb::ValueSample& sample) {
    for (const RecordView& record : chunk) sample.add(record.key, record.value);
  };
  if (auto trained = trainer.before_write(bytes, offer); !trained) return trained;
  lmdb::RecordEncoder encoder = env.encoder();
  lmdb::WriteTransaction txn(env);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  if (auto written = write_all(txn, chunk, encoder); !written) return written;
  Import taken = *import;
  taken.add(chunk, next_key, at);
  return commit(txn, applied(), std::move(taken));
}

Result<void> LmdbStore::import(const std::vector<RecordView>& records, std::string_view next_key,
                               Position at) {
  return databases_->attempt([&] { return databases_->add_chunk(records, next_key, at); });
}

std::optional<Import> LmdbStore::importing() const { return databases_->import; }

}  // namespace dkv
