#include "actors/store/lmdb/space/rewrite.hpp"

#include <utility>

#include "actors/store/lmdb/checks/scan_guard.hpp"
#include "actors/store/lmdb/compression/dictionary_trainer.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/handles.hpp"
#include "actors/store/lmdb/loading/write_loader.hpp"
#include "actors/store/lmdb/writing/record_writer.hpp"

namespace dkv::lmdb {

namespace {

// Each load reaches one level further down, unless the page cache is too small to keep it.
constexpr int kMaxLoadsPerRecord = 16;
// The branches above the leaves of one step, and a few of those.
constexpr std::size_t kPagesPerRewriteMemo = 1024;

/// Loads pages ahead of a cursor that goes up through a tree.
class CursorLoader {
 public:
  CursorLoader(const MappedTree& tree, CheckMemo& memo, PageCache cache, ScanStreams& streams)
      : tree_(tree), memo_(memo), cache_(std::move(cache)), streams_(streams) {}

  /// Call at each record, before its value is read. It leaves damage and disk errors to the reader.
  void at_record(std::string_view key) {
    if (guard_ && guard_->read() && guard_->step()) return;
    for (int loads = 0; loads < kMaxLoadsPerRecord && std::exchange(missing_, {}).load(); ++loads) {
      guard_.emplace(tree_, memo_, true, ScanCache{cache_, streams_, missing_});
      if (guard_->seek(key) && guard_->read() && guard_->step()) return;
    }
    guard_.reset();
  }

 private:
  const MappedTree& tree_;
  CheckMemo& memo_;
  PageCache cache_;
  ScanStreams& streams_;
  Uncached missing_;
  std::optional<ScanGuard> guard_;
};

}  // namespace

Rewrite::Rewrite(Environment& source, std::string folder, const RewriteOptions& options)
    : source_(source),
      options_(options),
      env_(std::move(folder), options.library, options.min_map_bytes,
           [this](MDB_txn* txn) { return write_format(txn); }) {}

Result<void> Rewrite::open(const DictionaryPtr& dictionary) {
  encoder_ = RecordEncoder(source_.writes_head_checksums(), dictionary.get());
  if (auto opened = env_.open(); !opened || !dictionary) return opened;
  return env_.attempt([&] { return commit_dictionary(env_, *dictionary); });
}

Result<void> Rewrite::write_format(MDB_txn* txn) {
  MDB_val name = to_val("format");
  MDB_val format = to_val(kStoreFormat);
  if (const int code = mdb_put(txn, env_.trees().meta, &name, &format, 0); code != 0)
    return env_.write_failure("cannot create the new file", code);
  return {};
}

Result<bool> Rewrite::step() {
  const bool is_last = expiry_.is_complete;
  Progress& progress = records_.is_complete ? expiry_ : records_;
  const auto stepped = env_.attempt([&]() -> Result<void> {
    WriteTransaction to(env_);
    if (to.code() != 0) return failure("cannot start a write transaction", to.code());
    Progress next = progress;
    if (auto done = is_last ? finish(to) : copy_some(to, next); !done) return done;
    return to.commit([&] { progress = std::move(next); });
  });
  if (!stepped) return stepped.error();
  return is_last;
}

Result<void> Rewrite::copy_some(WriteTransaction& to, Progress& progress) {
  const CommitView& from = *source_.latest();
  const Cursor source(from.for_writer(), source_.trees().handle(progress.tree));
  const Cursor target(to.get(), env_.trees().handle(progress.tree));
  if (source.code() != 0) return read_failure("cannot open a cursor", source.code());
  if (target.code() != 0) return failure("cannot open a cursor", target.code());
  CheckMemo memo(kPagesPerRewriteMemo);
  std::optional<ScanGuard> guard;
  std::optional<CursorLoader> loader;
  if (const MappedTree* tree = from.mapped(progress.tree)) {
    loader.emplace(*tree, memo, source_.trees().map.page_cache(), streams_);
    if (!guard.emplace(*tree, memo, true).seek(progress.next_key)) return guard->result();
  }
  MDB_val key = to_val(progress.next_key);
  MDB_val value{};
  int code =
      mdb_cursor_get(source.get(), &key, &value, progress.next_key.empty() ? MDB_FIRST : MDB_SET_RANGE);
  for (std::size_t bytes = 0; code == 0 && bytes < options_.step_bytes;
       code = mdb_cursor_get(source.get(), &key, &value, MDB_NEXT)) {
    if (loader) loader->at_record(to_view(key));
    if (guard && !guard->read()) return guard->result();
    bytes += lmdb_layout::kNodeHeaderBytes + key.mv_size;
    if (progress.tree == Tree::records) {
      const auto converted = convert(to, to_view(key), to_view(value));
      if (!converted) return converted.error();
      value = to_val(*converted);
      bytes += kRecordHeaderBytes + value_size(*converted);
    }
    progress.next_key.assign(to_view(key)).push_back('\0');
    int put = mdb_cursor_put(target.get(), &key, &value, MDB_APPEND);
    // follow() may have added later entries to the expiry index.
    if (put == MDB_KEYEXIST) put = mdb_cursor_put(target.get(), &key, &value, 0);
    if (put != 0) return to.failure("cannot write the new file", put);
    if (guard && !guard->step()) return guard->result();
  }
  if (code != 0 && code != MDB_NOTFOUND) return read_failure("cannot scan", code);
  progress.is_complete = code == MDB_NOTFOUND;
  return {};
}

/// Verifies a record, and returns it as the new file stores it. The result is valid until the next call.
Result<std::string_view> Rewrite::convert(WriteTransaction& to, std::string_view key,
                                          std::string_view stored) {
  const auto record = decode_record(key, stored, source_.latest()->dictionary().get(), plain_);
  if (!record) return source_.trees().map.locate_error(stored, record.error());
  const EncodedRecord encoded = encoder_.encode(*record);
  // A value that was compressed, or that gains a head checksum, has grown.
  if (encoded.plain_bytes == 0 && encoded.size() <= stored.size()) return stored;
  to.add_saved(encoded.saved_bytes(env_.page_bytes()));
  converted_.resize(encoded.size());
  encoded.fill(converted_.data());
  return std::string_view(converted_);
}

/// Copies "meta", except what describes the old file's compression. Checks that nothing is missing.
Result<void> Rewrite::finish(WriteTransaction& to) {
  if (auto checked = source_.refresh(); !checked) return checked;
  const CommitView& from = *source_.latest();
  const Cursor source(from.for_writer(), source_.trees().meta);
  MDB_val key{};
  MDB_val value{};
  int code = source.code();
  while (code == 0) {
    code = mdb_cursor_get(source.get(), &key, &value, MDB_NEXT);
    if (code == 0 && to_view(key) != kDictionaryEntry && to_view(key) != kSavedEntry)
      code = to.put_meta(to_view(key), to_view(value));
  }
  if (code != MDB_NOTFOUND) return to.failure("cannot copy the metadata", code);
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    if (from.sizes(tree).ms_entries != to.committed().sizes(tree).ms_entries)
      return Error{Errc::corrupt, "store: data.mdb: a database does not have as many entries as it records"};
  }
  return {};
}

bool Rewrite::is_copied(const Memtable::Cursor& at) const {
  return !at.at_end() && (records_.is_complete || at.key() < records_.next_key);
}

/// Later steps find the other keys in the source. The new expiry index never has an entry that the source's
/// lacks, so copying the rest of it makes them equal.
Result<void> Rewrite::follow(const Memtable& memtable) {
  return env_.attempt([&]() -> Result<void> {
    for (auto at = memtable.seek(); is_copied(at);) {
      WriteTransaction txn(env_);
      if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
      if (auto written = follow_some(txn, at); !written) return written;
      if (auto committed = txn.commit(); !committed) return committed;
    }
    return {};
  });
}

Result<void> Rewrite::follow_some(WriteTransaction& txn, Memtable::Cursor& at) {
  RecordWriter writer(txn, encoder_);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  WriteLoader loader(env_.trees().map.page_cache());
  const MappedTree* committed = txn.committed().mapped(Tree::records);
  for (std::size_t dirty = 0; is_copied(at) && dirty < options_.step_bytes; at.next()) {
    if (committed != nullptr) loader.before_write(*committed, at);
    const Record& record = at.record();
    const int code = record.removed ? writer.remove(at.key())
                                    : writer.put({at.key(), record.version, record.value, record.expires_ms});
    if (code != 0) return txn.failure("cannot write the new file", code);
    dirty += record.value.size() + env_.page_bytes() * (record.expires_ms != 0 ? 2 : 1);
  }
  if (const int code = writer.flush(); code != 0) return txn.failure("cannot write the new file", code);
  return {};
}

}  // namespace dkv::lmdb
