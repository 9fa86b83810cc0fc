#include "actors/store/lmdb/trees.hpp"

#include "actors/store/lmdb/handles.hpp"

namespace dkv::lmdb {

int Trees::open_trees(MDB_txn* txn) {
  int code = mdb_dbi_open(txn, "records", MDB_CREATE, &records);
  if (code == 0) code = mdb_dbi_open(txn, "expiry", MDB_CREATE, &expiry);
  if (code == 0) code = mdb_dbi_open(txn, "meta", MDB_CREATE, &meta);
  if (code == 0) code = mdb_dbi_open(txn, nullptr, 0, &names);
  return code;
}

void Trees::locate_map(MDB_env* env, const lmdb_layout::Library& library) {
  map = Map(env, library);
  const Transaction txn(env, MDB_RDONLY);
  MDB_val format_key = to_val("format");
  MDB_val records_key = to_val("records");
  MDB_val format;
  MDB_val entry;
  if (txn.code() == 0 && mdb_get(txn.get(), meta, &format_key, &format) == 0 &&
      mdb_get(txn.get(), names, &records_key, &entry) == 0)
    map.locate(to_view(format), to_view(entry));
}

}  // namespace dkv::lmdb
