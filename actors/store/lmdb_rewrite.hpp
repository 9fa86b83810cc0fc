// Copies a store into a new, packed environment, in bounded steps. The source may be written between steps,
// if follow() repeats each write. The writer's thread only. After an error it must not be used again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/store/lmdb_environment.hpp"
#include "actors/store/lmdb_trees.hpp"
#include "actors/store/memtable.hpp"
#include "actors/store/scan_window.hpp"

namespace dkv::lmdb {

struct RewriteOptions {
  lmdb_layout::Library library;
  std::size_t min_map_bytes = 0;
  std::size_t step_bytes = 0;  // also limits the dirty pages of a transaction
};

class Rewrite {
 public:
  /// `folder` must exist and be empty. The source and its trees must outlive this.
  Rewrite(const Environment& source, const Trees& source_trees, std::string folder,
          const RewriteOptions& options);

  /// Call once. Errors: io_error, disk_full.
  Result<void> open() { return env_.open(); }
  /// True when the new environment durably equals the source. A record with a wrong checksum is copied as it
  /// is. Errors: io_error, disk_full; corrupt if the source's pages are damaged.
  Result<bool> step();
  /// Call after the source has taken all of `memtable`. Errors: io_error, disk_full.
  Result<void> follow(const Memtable& memtable);

  Environment& environment() { return env_; }

 private:
  /// How far a named database has been copied.
  struct Progress {
    std::string_view name;
    MDB_dbi Trees::*database;
    std::string last_key{};  // keys are never empty
    bool is_complete = false;
  };

  Result<void> create_trees();
  Result<void> copy_some(MDB_txn* from, MDB_txn* to, Progress& progress);
  Result<void> finish(MDB_txn* from, MDB_txn* to);
  Result<void> follow_some(MDB_txn* txn, Memtable::Cursor& at);
  bool is_copied(const Memtable::Cursor& at) const;

  const Environment& source_;
  const Trees& source_trees_;
  const RewriteOptions options_;
  Trees trees_;
  Environment env_;
  Progress records_{"records", &Trees::records};
  Progress expiry_{"expiry", &Trees::expiry};
  ScanStreams streams_;
};

}  // namespace dkv::lmdb
