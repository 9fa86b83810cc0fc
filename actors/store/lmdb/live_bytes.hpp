// Estimates how large a store's file would be after a compaction.
//
// Free pages alone miss scattered deletes, such as those of moved slots: LMDB merges a leaf only when it is
// less than a quarter full. So this also samples how full the leaves are, if the page format is known.
#pragma once

#include <cstdint>
#include <lmdb.h>
#include <string>
#include <vector>

#include "actors/store/lmdb/commit_view.hpp"

namespace dkv::lmdb {

/// UINT64_MAX if the environment cannot be read.
std::uint64_t estimate_live_bytes(MDB_env* env, const CommitView& view);

struct SampledKey {
  std::string key;     // unchecked. Empty: the first
  double records = 0;  // about so many lie between it and the next
};

/// At least one place among the records, in key order. It reads the same pages.
std::vector<SampledKey> sample_keys(MDB_env* env, const CommitView& view);

}  // namespace dkv::lmdb
