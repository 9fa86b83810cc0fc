// Merges the pages that scattered deletes have left partly empty, when the disk has no room for a compaction.
// LMDB merges a page only once it is three quarters empty.
//
// A step deletes the records of some adjacent leaves and inserts them again, in one transaction.
// The records do not change, so a crash loses nothing.
#pragma once

#include <cstdint>
#include <string>

#include "actors/store/lmdb/environment.hpp"
#include "actors/store/memtable.hpp"

namespace dkv::lmdb {

/// For the writer's thread, between two checkpoints.
class Repacker {
 public:
  /// `env` must outlive it.
  explicit Repacker(Environment& env) : env_(env) {}

  void on_checkpoint(const Memtable& memtable);
  /// See StoreSpace::repack().
  Result<bool> step();

 private:
  bool is_due();

  Environment& env_;
  std::string next_key_;  // of a pass; empty between two
  /// Since the last pass began. The store may have had any number before it was opened.
  std::uint64_t removals_ = UINT32_MAX;
};

}  // namespace dkv::lmdb
