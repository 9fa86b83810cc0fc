// Returns the disk blocks of LMDB's free pages to the file system, by punching holes into its file. Inside
// the file they would serve only this store, and only values that fit between the pages in use.
//
// LMDB never reads a free page, and writes each page whole. So it does not notice the holes.
#pragma once

#include <cstdint>
#include <lmdb.h>
#include <vector>

#include "actors/store/lmdb/trees.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

/// The free list as of the last commit. For the writer's thread, between two transactions.
class FreePages {
 public:
  /// The commit must have been checked (CommitView).
  FreePages(MDB_env* env, const Trees& trees);

  std::uint64_t bytes() const { return (settled_.size() + recent_pages_) * page_bytes_; }
  /// What the last commit has freed. The older meta page still refers to it, so release() leaves it.
  std::uint64_t recent_bytes() const { return recent_pages_ * page_bytes_; }

  /// Also cuts off what a failed commit has left after the last page. Requires that no reader sees an earlier
  /// commit, and a complete FreeListCheck. False if the file system cannot punch holes. Errors: io_error, the
  /// sync has failed.
  Result<bool> release();

 private:
  mdb_filehandle_t file_ = -1;
  std::uint64_t page_bytes_ = 0;
  std::uint64_t all_pages_ = 0;
  std::uint64_t used_pages_ = 0;
  std::uint64_t recent_pages_ = 0;
  std::vector<std::size_t> settled_;
};

}  // namespace dkv::lmdb
