// Puts and deletes records in a write transaction. Private to the LMDB store.
#pragma once

#include <string_view>

#include "actors/store/lmdb/store_format.hpp"
#include "actors/store/lmdb/write_transaction.hpp"

namespace dkv::lmdb {

/// Writes records, best in their order, and keeps "expiry" true. Must be gone before its transaction is
/// committed.
class RecordWriter {
 public:
  RecordWriter(WriteTransaction& txn, bool with_head_checksums)
      : records_(txn, Tree::records),
        expiry_(txn, Tree::expiry),
        any_expire_(txn.committed().sizes(Tree::expiry).ms_depth > 0),
        with_head_checksums_(with_head_checksums) {}
  int code() const { return records_.code() != 0 ? records_.code() : expiry_.code(); }

  int put(const RecordView& record) {
    if (const int code = forget_expiry(record.key); code != 0) return code;
    MDB_val value{record_bytes(record, with_head_checksums_), nullptr};
    if (const int code = records_.put(record.key, value, MDB_RESERVE); code != 0) return code;
    fill_record(static_cast<char*>(value.mv_data), record, with_head_checksums_);
    if (record.expires_ms == 0) return 0;
    any_expire_ = true;
    MDB_val nothing{};
    return expiry_.put(encode_expiry(record.expires_ms, record.key), nothing, 0);
  }

  /// Whether exactly this record is stored. False after an error, which put() then meets too.
  bool has(const RecordView& record) {
    MDB_val value;
    if (records_.get(record.key, value) != 0 ||
        head_in(to_view(value)) != RecordHead{record.version, record.expires_ms, record.value.size()})
      return false;
    const auto stored = decode_record(record.key, to_view(value));
    return stored && stored->value == record.value;
  }

  int remove(std::string_view key) {
    if (const int code = forget_expiry(key); code != 0) return code;
    const int code = records_.erase(key);
    return code == MDB_NOTFOUND ? 0 : code;
  }

 private:
  /// Of the key's present record. Where none expires nothing is looked up.
  int forget_expiry(std::string_view key) {
    if (!any_expire_) return 0;
    MDB_val value;
    const int found = records_.get(key, value);
    if (found != 0) return found == MDB_NOTFOUND ? 0 : found;
    const std::uint64_t expires_ms = head_in(to_view(value)).expires_ms;
    if (expires_ms == 0) return 0;
    // A compaction may not have copied the entry yet. Otherwise the scrub reports that it is missing.
    const int code = expiry_.erase(encode_expiry(expires_ms, key));
    return code == MDB_NOTFOUND ? 0 : code;
  }

  WriteCursor records_;
  WriteCursor expiry_;
  bool any_expire_;
  bool with_head_checksums_;
};

}  // namespace dkv::lmdb
