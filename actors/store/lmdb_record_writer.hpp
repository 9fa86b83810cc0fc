// Puts and deletes records in a write transaction. Private to the LMDB store.
#pragma once

#include <string>
#include <string_view>

#include "actors/store/lmdb_handles.hpp"
#include "actors/store/store_format.hpp"

namespace dkv::lmdb {

/// Writes records, best in their order, and keeps "expiry" true. Must be gone before its transaction is
/// committed.
class RecordWriter {
 public:
  RecordWriter(MDB_txn* txn, MDB_dbi records, MDB_dbi expiry)
      : txn_(txn), expiry_(expiry), records_(txn, records), code_(records_.code()) {
    MDB_stat about{};
    if (code_ == 0) code_ = mdb_stat(txn, expiry_, &about);
    any_expire_ = about.ms_entries > 0;
  }
  int code() const { return code_; }

  int put(const RecordView& record) {
    if (const int code = forget_expiry(record.key); code != 0) return code;
    MDB_val key = to_val(record.key);
    MDB_val value{kRecordHeaderBytes + record.value.size(), nullptr};
    if (const int code = mdb_cursor_put(records_.get(), &key, &value, MDB_RESERVE); code != 0) return code;
    fill_record(static_cast<char*>(value.mv_data), record);
    if (record.expires_ms == 0) return 0;
    any_expire_ = true;
    const std::string expiry = encode_expiry(record.expires_ms, record.key);
    MDB_val name = to_val(expiry);
    MDB_val nothing{};
    return mdb_put(txn_, expiry_, &name, &nothing, 0);
  }

  int remove(std::string_view key_bytes) {
    if (const int code = forget_expiry(key_bytes); code != 0) return code;
    MDB_val key = to_val(key_bytes);
    const int code = mdb_cursor_get(records_.get(), &key, nullptr, MDB_SET);
    if (code != 0) return code == MDB_NOTFOUND ? 0 : code;
    return mdb_cursor_del(records_.get(), 0);
  }

 private:
  /// Of the key's present record. Where none expires nothing is looked up.
  int forget_expiry(std::string_view key_bytes) {
    if (!any_expire_) return 0;
    MDB_val key = to_val(key_bytes);
    MDB_val value;
    const int found = mdb_cursor_get(records_.get(), &key, &value, MDB_SET_KEY);
    if (found != 0) return found == MDB_NOTFOUND ? 0 : found;
    const std::uint64_t expires_ms = head_in(to_view(value)).expires_ms;
    if (expires_ms == 0) return 0;
    const std::string expiry = encode_expiry(expires_ms, key_bytes);
    MDB_val name = to_val(expiry);
    const int code = mdb_del(txn_, expiry_, &name, nullptr);
    return code == MDB_NOTFOUND ? 0 : code;
  }

  MDB_txn* txn_;
  MDB_dbi expiry_;
  Cursor records_;
  int code_;
  bool any_expire_ = false;
};

}  // namespace dkv::lmdb
