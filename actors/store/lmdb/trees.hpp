// The named databases of a store's environment, and its map. Valid until the environment is opened again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <lmdb.h>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/format/map.hpp"

namespace dkv::lmdb {

/// The two that grow with the data.
enum class Tree : std::uint8_t { records, expiry };
inline constexpr std::size_t kTreeCount = 2;

struct Trees {
  Map map;
  MDB_dbi names = 0;  // describes the others
  MDB_dbi records = 0;
  MDB_dbi expiry = 0;
  MDB_dbi meta = 0;

  /// Opens or creates them in a write transaction. Returns LMDB's result.
  int open_trees(MDB_txn* txn);
  /// Once that transaction is committed, and "meta" has the format.
  void locate_map(MDB_env* env, const lmdb_layout::Library& library);
  MDB_dbi handle(Tree tree) const { return tree == Tree::records ? records : expiry; }
};

}  // namespace dkv::lmdb
