// The file behind a store: how much of it is in use, and how to get the rest back. All calls belong to the
// writer's thread, between its writes, unless they say otherwise. The reader goes on throughout.
#pragma once

#include <cstdint>

#include "messages/result.hpp"

namespace dkv {

struct StoreSizes {
  std::uint64_t live = 0;  // an estimate of the file's size after a compaction
  std::uint64_t allocated = 0;
  bool is_importing = false;       // a snapshot is about to fill the free space
  bool holds_scarce_room = false;  // the disk is low, and only a compaction returns the free pages
  std::uint64_t saved = 0;         // by compression: `live` would be so much larger without it
  bool compresses = false;         // the setting
};

class StoreSpace {
 public:
  virtual ~StoreSpace() = default;

  /// May read a few hundred pages.
  virtual StoreSizes measure() = 0;
  /// What `live` would be after a compaction with compression. It trains a dictionary on a sample.
  virtual std::uint64_t estimate_compressed() { return measure().live; }

  /// Starts to copy the records to a new file. Errors: disk_full, which says how much room is needed;
  /// unavailable during an import; io_error.
  virtual Result<void> begin_compaction() = 0;
  /// Does a few MiB of the work. True when the new file has replaced the old one, and that is gone. Errors:
  /// as begin_compaction(); corrupt; those of a write since the last step. An error ends the compaction, and
  /// leaves the records as they are.
  virtual Result<bool> continue_compaction() = 0;
  /// Removes the new file of a compaction, if there is one.
  virtual void cancel_compaction() = 0;
  /// How much the running compaction has written. Any thread.
  virtual std::uint64_t compacted_bytes() const = 0;

  /// If room is scarce, returns the free pages to the file system. Cheap if there is nothing to do. Errors:
  /// corrupt, io_error, unavailable.
  virtual Result<void> release_free_pages() { return {}; }
  /// If the disk is full, merges some pages that deletes have left partly empty. True if another call may
  /// merge more. Errors: as release_free_pages().
  virtual Result<bool> repack() { return false; }

  /// Frees the memory that is kept for large writes. Does nothing during a compaction, which frees it too.
  virtual void release_memory() = 0;
};

}  // namespace dkv
