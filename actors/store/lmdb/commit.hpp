// Commits an LMDB transaction, and tells a full disk from a failed one.
#pragma once

#include <cerrno>
#include <lmdb.h>

namespace dkv::lmdb {

/// Returns ENOSPC for a short write, which LMDB reports as EIO although no call has failed. The free space
/// cannot tell the two apart: a quota may be exceeded, and ext4 can refuse a write with 2 MiB left.
inline int commit_transaction(MDB_txn* txn) {
  errno = 0;
  const int code = mdb_txn_commit(txn);
  return code == EIO && errno != EIO ? ENOSPC : code;
}

}  // namespace dkv::lmdb
