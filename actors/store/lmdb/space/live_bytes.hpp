// Estimates how large a store's file would be after a compaction.
//
// Free pages alone miss scattered deletes, such as those of moved slots: LMDB merges a leaf only when it is
// less than a quarter full. So this also samples how full the leaves are, if the page format is known.
#pragma once

#include <cstdint>
#include <lmdb.h>

#include "actors/store/lmdb/format/commit_view.hpp"

namespace dkv::lmdb {

/// The factors by which a compaction changes the size of records.
struct RecordGrowth {
  double small = 1;  // of those in leaves
  double large = 1;  // of those on overflow pages
};

/// UINT64_MAX if the environment cannot be read.
std::uint64_t estimate_live_bytes(MDB_env* env, const CommitView& view, const RecordGrowth& growth = {});

}  // namespace dkv::lmdb
