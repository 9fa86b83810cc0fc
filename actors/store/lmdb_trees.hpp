// The named databases of a store's environment, and its map. Valid until the environment is opened again.
#pragma once

#include <lmdb.h>
#include <optional>
#include <string_view>

#include "actors/store/lmdb_layout.hpp"
#include "actors/store/lmdb_map.hpp"

namespace dkv::lmdb {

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
  /// Nothing if the page format is unknown. In a write transaction, it is the tree as last committed.
  std::optional<MappedTree> tree_in(MDB_txn* txn, std::string_view name) const;
};

}  // namespace dkv::lmdb
