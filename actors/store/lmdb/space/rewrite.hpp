// Copies a store into a new, packed environment, in bounded steps. The source may be written between steps,
// if follow() repeats each write. The writer's thread only. After an error it must not be used again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "actors/store/lmdb/environment.hpp"
#include "actors/store/lmdb/loading/scan_window.hpp"
#include "actors/store/lmdb/writing/write_transaction.hpp"
#include "actors/store/memtable.hpp"

namespace dkv::lmdb {

struct RewriteOptions {
  lmdb_layout::Library library;
  std::size_t min_map_bytes = 0;
  std::size_t step_bytes = 0;  // also limits the dirty pages of a transaction
};

class Rewrite {
 public:
  /// `folder` must exist and be empty. The source must outlive this.
  Rewrite(Environment& source, std::string folder, const RewriteOptions& options);

  /// Call once. The new file compresses its values with `dictionary`, unless that is null. Errors: io_error,
  /// disk_full.
  Result<void> open(const DictionaryPtr& dictionary);
  /// True when the new environment durably equals the source. Errors: io_error, disk_full, corrupt.
  Result<bool> step();
  /// Call after the source has taken all of `memtable`. Errors as step().
  Result<void> follow(const Memtable& memtable);

  Environment& environment() { return env_; }

 private:
  /// How far a named database has been copied.
  struct Progress {
    Tree tree;
    std::string next_key{};  // the least key after those that are copied
    bool is_complete = false;
  };

  Result<void> write_format(MDB_txn* txn);
  Result<void> copy_some(WriteTransaction& to, Progress& progress);
  Result<std::string_view> convert(WriteTransaction& to, std::string_view key, std::string_view stored);
  Result<void> finish(WriteTransaction& to);
  Result<void> follow_some(WriteTransaction& txn, Memtable::Cursor& at);
  bool is_copied(const Memtable::Cursor& at) const;

  Environment& source_;
  const RewriteOptions options_;
  Environment env_;
  Progress records_{Tree::records};
  Progress expiry_{Tree::expiry};
  ScanStreams streams_;
  RecordEncoder encoder_{false, nullptr};
  std::string plain_;  // of the record that is being copied
  std::string converted_;
};

}  // namespace dkv::lmdb
