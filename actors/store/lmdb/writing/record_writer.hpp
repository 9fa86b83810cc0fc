// Puts and deletes records in a write transaction. Private to the LMDB store.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/compression/record_encoder.hpp"
#include "actors/store/lmdb/writing/write_transaction.hpp"

namespace dkv::lmdb {

/// Writes records, best in their order, and keeps "expiry" and "saved" true. New keys that are adjacent in
/// the tree form a run, which is written as a whole, into full leaves. Functions return LMDB's result. After
/// an error, abort the transaction. Otherwise call flush(), and destroy the writer, before the commit.
class RecordWriter {
 public:
  RecordWriter(WriteTransaction& txn, RecordEncoder& encoder)
      : txn_(txn),
        encoder_(encoder),
        records_(txn, Tree::records),
        expiry_(txn, Tree::expiry),
        page_bytes_(txn.page_bytes()),
        any_expire_(txn.committed().sizes(Tree::expiry).ms_depth > 0) {}
  int code() const { return records_.code() != 0 ? records_.code() : expiry_.code(); }

  /// The record's key and value must stay valid until flush().
  [[nodiscard]] int put(const RecordView& record);
  [[nodiscard]] int remove(std::string_view key);
  /// Whether exactly this record is stored. False after an error, which put() then meets too. Requires a key
  /// that this writer has not put.
  bool has(const RecordView& record);
  /// Writes the current run.
  [[nodiscard]] int flush();

 private:
  int prepare(std::string_view key);
  int forget(std::string_view key);
  int create_leaves();
  int write(const EncodedRecord& record);

  WriteTransaction& txn_;
  RecordEncoder& encoder_;
  WriteCursor records_;
  WriteCursor expiry_;
  std::size_t page_bytes_;
  bool any_expire_;
  std::deque<std::string> frames_;  // the compressed values of the run
  std::vector<EncodedRecord> run_;  // only the first is written yet; at most the transaction's records
  std::optional<TreeGap> gap_;      // set while there is a run
};

}  // namespace dkv::lmdb
