#include "actors/store/lmdb_rewrite.hpp"

#include <functional>
#include <utility>

#include "actors/store/lmdb_handles.hpp"
#include "actors/store/lmdb_record_writer.hpp"
#include "actors/store/lmdb_scan_guard.hpp"
#include "actors/store/lmdb_write_loader.hpp"
#include "actors/store/store_format.hpp"

namespace dkv::lmdb {

namespace {

// Each load reaches one level further down, unless the page cache is too small to keep it.
constexpr int kMaxLoadsPerRecord = 16;

Error damaged_source() {
  return {Errc::corrupt, "store: data.mdb has damaged pages; stop the node and run distrikv check"};
}

/// Loads pages ahead of a cursor that goes up through a tree.
class CursorLoader {
 public:
  CursorLoader(const std::optional<MappedTree>& tree, PageCache cache, ScanStreams& streams)
      : tree_(tree), cache_(std::move(cache)), streams_(streams) {}

  /// Call at each record, before its value is read. False after a disk error.
  bool at_record(std::string_view key) {
    if (!tree_ || (guard_ && guard_->read() && guard_->step())) return true;
    for (int loads = 0; loads < kMaxLoadsPerRecord; ++loads) {
      if (!std::exchange(missing_, {}).load()) return false;
      guard_.emplace(*tree_, true, cache_, streams_, missing_);
      if (guard_->seek(key) && guard_->read() && guard_->step()) return true;
    }
    guard_.reset();
    return true;
  }

 private:
  std::optional<MappedTree> tree_;
  PageCache cache_;
  ScanStreams& streams_;
  Uncached missing_;
  std::optional<ScanGuard> guard_;
};

bool lies_within(std::string_view part, std::string_view whole) {
  return std::less_equal<>()(whole.data(), part.data()) &&
         std::less_equal<>()(part.data() + part.size(), whole.data() + whole.size());
}

}  // namespace

Rewrite::Rewrite(const Environment& source, const Trees& source_trees, std::string folder,
                 const RewriteOptions& options)
    : source_(source),
      source_trees_(source_trees),
      options_(options),
      env_(std::move(folder), options.min_map_bytes, [this] { return create_trees(); }) {}

Result<void> Rewrite::create_trees() {
  Transaction txn(env_.get(), 0);
  MDB_val name = to_val("format");
  MDB_val format = to_val(kStoreFormat);
  int code = txn.code();
  if (code == 0) code = trees_.open_trees(txn.get());
  if (code == 0) code = mdb_put(txn.get(), trees_.meta, &name, &format, 0);
  if (code == 0) code = txn.commit();
  if (code != 0) return env_.write_failure("cannot create the new file", code);
  trees_.locate_map(env_.get(), options_.library);
  return {};
}

Result<bool> Rewrite::step() {
  const bool is_last = expiry_.is_complete;
  Progress& progress = records_.is_complete ? expiry_ : records_;
  const auto stepped = env_.attempt([&]() -> Result<void> {
    const Transaction from(source_.get(), MDB_RDONLY);
    if (from.code() != 0) return failure("cannot start a read transaction", from.code());
    Transaction to(env_.get(), 0);
    if (to.code() != 0) return failure("cannot start a write transaction", to.code());
    Progress next = progress;
    if (auto done = is_last ? finish(from.get(), to.get()) : copy_some(from.get(), to.get(), next); !done)
      return done;
    if (const int code = to.commit(); code != 0) return env_.write_failure("cannot write the new file", code);
    progress = std::move(next);
    return {};
  });
  if (!stepped) return stepped.error();
  return is_last;
}

Result<void> Rewrite::copy_some(MDB_txn* from, MDB_txn* to, Progress& progress) {
  const Cursor source(from, source_trees_.*progress.database);
  const Cursor target(to, trees_.*progress.database);
  if (source.code() != 0) return failure("cannot open a cursor", source.code());
  if (target.code() != 0) return failure("cannot open a cursor", target.code());
  const auto tree = source_trees_.tree_in(from, progress.name);
  CursorLoader loader(tree, source_trees_.map.page_cache(), streams_);
  MDB_val key = to_val(progress.last_key);
  MDB_val value{};
  int code =
      mdb_cursor_get(source.get(), &key, &value, progress.last_key.empty() ? MDB_FIRST : MDB_SET_RANGE);
  if (code == 0 && to_view(key) == progress.last_key)
    code = mdb_cursor_get(source.get(), &key, &value, MDB_NEXT);
  for (std::size_t bytes = 0; code == 0 && bytes < options_.step_bytes;
       code = mdb_cursor_get(source.get(), &key, &value, MDB_NEXT)) {
    if (tree && !(lies_within(to_view(key), tree->file) && lies_within(to_view(value), tree->file)))
      return damaged_source();
    if (to_view(key) <= progress.last_key) return damaged_source();
    if (!loader.at_record(to_view(key))) return failure("cannot read data.mdb", EIO);
    progress.last_key = to_view(key);
    bytes += lmdb_layout::kNodeHeaderBytes + key.mv_size + value.mv_size;
    int put = mdb_cursor_put(target.get(), &key, &value, MDB_APPEND);
    // follow() may have added later entries to the expiry index.
    if (put == MDB_KEYEXIST) put = mdb_cursor_put(target.get(), &key, &value, 0);
    if (put != 0) return env_.write_failure("cannot write the new file", put);
  }
  if (code != 0 && code != MDB_NOTFOUND) return damaged_source();
  progress.is_complete = code == MDB_NOTFOUND;
  return {};
}

/// Copies "meta", and checks that nothing is missing.
Result<void> Rewrite::finish(MDB_txn* from, MDB_txn* to) {
  const Cursor source(from, source_trees_.meta);
  MDB_val key{};
  MDB_val value{};
  int code = source.code();
  if (code == 0) code = mdb_drop(to, trees_.meta, 0);
  while (code == 0) {
    code = mdb_cursor_get(source.get(), &key, &value, MDB_NEXT);
    if (code == 0) code = mdb_put(to, trees_.meta, &key, &value, 0);
  }
  if (code != MDB_NOTFOUND) return env_.write_failure("cannot copy the metadata", code);
  for (const auto database : {&Trees::records, &Trees::expiry}) {
    MDB_stat old_tree{};
    MDB_stat new_tree{};
    if (mdb_stat(from, source_trees_.*database, &old_tree) != 0 ||
        mdb_stat(to, trees_.*database, &new_tree) != 0 || old_tree.ms_entries != new_tree.ms_entries)
      return damaged_source();
  }
  return {};
}

bool Rewrite::is_copied(const Memtable::Cursor& at) const {
  return !at.at_end() && (records_.is_complete || at.key() <= records_.last_key);
}

/// Later steps find the other keys in the source. The new expiry index never has an entry that the source's
/// lacks, so copying the rest of it makes them equal.
Result<void> Rewrite::follow(const Memtable& memtable) {
  return env_.attempt([&]() -> Result<void> {
    for (auto at = memtable.seek(); is_copied(at);) {
      Transaction txn(env_.get(), 0);
      if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
      if (auto written = follow_some(txn.get(), at); !written) return written;
      if (const int code = txn.commit(); code != 0)
        return env_.write_failure("cannot write the new file", code);
    }
    return {};
  });
}

Result<void> Rewrite::follow_some(MDB_txn* txn, Memtable::Cursor& at) {
  RecordWriter writer(txn, trees_.records, trees_.expiry);
  if (writer.code() != 0) return failure("cannot open a cursor", writer.code());
  WriteLoader loader(trees_.map.page_cache());
  const auto committed = trees_.tree_in(txn, "records");
  for (std::size_t dirty = 0; is_copied(at) && dirty < options_.step_bytes; at.next()) {
    if (committed) loader.before_write(*committed, at);
    const Record& record = at.record();
    const int code = record.removed ? writer.remove(at.key())
                                    : writer.put({at.key(), record.version, record.value, record.expires_ms});
    if (code != 0) return env_.write_failure("cannot write the new file", code);
    dirty += record.value.size() + env_.page_bytes() * (record.expires_ms != 0 ? 2 : 1);
  }
  return {};
}

}  // namespace dkv::lmdb
