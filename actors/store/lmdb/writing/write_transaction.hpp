// A write transaction whose cursors check each page before LMDB uses it. Private to the LMDB store.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/store/lmdb/checks/write_guard.hpp"
#include "actors/store/lmdb/environment.hpp"
#include "actors/store/lmdb/handles.hpp"

namespace dkv::lmdb {

/// For use inside Environment::attempt(). It is aborted unless committed, and usable only if code() is 0.
class WriteTransaction {
 public:
  explicit WriteTransaction(Environment& env);

  int code() const { return txn_.code(); }
  /// For "meta", which is checked as a whole.
  MDB_txn* get() const { return txn_.get(); }
  /// The state that it starts from.
  const CommitView& committed() const { return *committed_; }
  std::size_t page_bytes() const { return env_.page_bytes(); }
  /// See WriteGuard::changed_pages(). 0 if the page format is unknown.
  std::size_t changed_pages() const;

  /// Returns LMDB's result.
  int put_meta(std::string_view name, std::string_view bytes);
  /// Keeps CommitView::saved_bytes() true. Call them for each record that comes or goes.
  void add_saved(std::size_t bytes) { saved_bytes_ += bytes; }
  void remove_saved(std::size_t bytes) { saved_bytes_ -= std::min<std::uint64_t>(saved_bytes_, bytes); }
  /// Removes all entries of a tree. No cursor may use it afterwards. Returns LMDB's result.
  int drop(Tree tree);
  /// The Error for a result of this transaction or its cursors.
  Error failure(const std::string& what, int code);
  /// Its cursors must be gone. Errors: disk_full, io_error, corrupt. The last two may come after
  /// `on_durable`.
  Result<void> commit(const std::function<void()>& on_durable = {});

 private:
  friend class WriteCursor;
  /// Null if the page format is unknown.
  WriteGuard* guard_of(Tree tree);
  /// MDB_CORRUPTED.
  int note_damage(const WriteGuard& guard);

  Environment& env_;
  std::shared_ptr<const CommitView> committed_;
  std::uint64_t saved_bytes_ = committed_->saved_bytes();
  Transaction txn_;
  std::array<std::optional<WriteGuard>, kTreeCount> guards_;
  std::optional<Error> damage_;
};

/// Each function returns LMDB's result. Keys in ascending order are quickest. Usable only if code() is 0.
class WriteCursor {
 public:
  WriteCursor(WriteTransaction& txn, Tree tree);

  int code() const { return cursor_.code(); }
  int get(std::string_view key, MDB_val& value);
  /// `value` and `flags` are those of mdb_cursor_put().
  int put(std::string_view key, MDB_val& value, unsigned flags);
  /// After a successful put(): where the last commit lacks that key. Nothing if it has the key, or if its
  /// page format is unknown.
  std::optional<TreeGap> gap() const { return path_ ? path_->gap() : std::nullopt; }
  int erase(std::string_view key);
  /// Replaces `key` by the first one at or after it.
  int seek(std::string_view& key);
  /// Replaces `key`, which the cursor stands on, by the next one.
  int next(std::string_view& key);

 private:
  int move(std::string_view& key, MDB_cursor_op operation);

  WriteTransaction& txn_;
  Cursor cursor_;
  WriteGuard* guard_;
  std::optional<TreePath> path_;
};

}  // namespace dkv::lmdb
