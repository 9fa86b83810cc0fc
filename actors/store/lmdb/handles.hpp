// Owners of LMDB's handles, and conversions to and from its types. Private to the LMDB store.
#pragma once

#include <cerrno>
#include <lmdb.h>
#include <string>
#include <string_view>
#include <utility>

#include "actors/store/lmdb/commit.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

inline MDB_val to_val(std::string_view bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }
inline std::string_view to_view(const MDB_val& val) {
  return {static_cast<const char*>(val.mv_data), val.mv_size};
}

/// The Error for LMDB's result `code`: disk_full, corrupt or io_error.
inline Error failure(const std::string& what, int code) {
  const bool is_full = code == ENOSPC || code == EDQUOT || code == MDB_MAP_FULL;
  const bool is_damaged = code == MDB_CORRUPTED || code == MDB_PAGE_NOTFOUND || code == MDB_CURSOR_FULL;
  const Errc errc = is_full ? Errc::disk_full : is_damaged ? Errc::corrupt : Errc::io_error;
  return {errc, "store: " + what + ": " + mdb_strerror(code)};
}

/// The same for a read-only transaction. Once a read has met a damaged page, LMDB answers all others in its
/// transaction with MDB_BAD_TXN.
inline Error read_failure(const std::string& what, int code) {
  return failure(what, code == MDB_BAD_TXN ? MDB_CORRUPTED : code);
}

/// A transaction that is aborted unless committed. Usable only if code() is 0.
class Transaction {
 public:
  Transaction(MDB_env* env, unsigned flags) : code_(mdb_txn_begin(env, nullptr, flags, &txn_)) {
    if (code_ == 0 && has_lost_meta_page(flags)) code_ = MDB_CORRUPTED;
  }
  ~Transaction() {
    if (txn_ != nullptr) mdb_txn_abort(txn_);
  }
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  int code() const { return code_; }
  MDB_txn* get() const { return txn_; }
  int commit() { return commit_transaction(std::exchange(txn_, nullptr)); }

 private:
  /// A page that could not be read stays zeros in the map, even once the file is readable again. LMDB would
  /// abort on the roots of such a meta page. Every real commit has named databases.
  bool has_lost_meta_page(unsigned flags) const {
    constexpr MDB_dbi kListOfDatabases = 1;
    const bool has_commit = mdb_txn_id(txn_) > ((flags & MDB_RDONLY) != 0 ? 0U : 1U);
    MDB_stat list{};
    return has_commit && mdb_stat(txn_, kListOfDatabases, &list) == 0 && list.ms_depth == 0 &&
           list.ms_entries == 0;
  }

  MDB_txn* txn_ = nullptr;
  int code_;
};

/// A cursor finds ascending keys without descending the tree again. Usable only if code() is 0, and must be
/// destroyed before its transaction commits.
class Cursor {
 public:
  Cursor(MDB_txn* txn, MDB_dbi database) : code_(mdb_cursor_open(txn, database, &cursor_)) {}
  ~Cursor() {
    if (cursor_ != nullptr) mdb_cursor_close(cursor_);
  }
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  int code() const { return code_; }
  MDB_cursor* get() const { return cursor_; }

 private:
  MDB_cursor* cursor_ = nullptr;
  int code_;
};

}  // namespace dkv::lmdb
