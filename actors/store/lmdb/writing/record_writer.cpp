#include "actors/store/lmdb/writing/record_writer.hpp"

#include "actors/store/lmdb/writing/leaf_plan.hpp"

namespace dkv::lmdb {

namespace {
// A shorter run would lose more space at its ends than a plan saves. Cutting a leaf in two costs about two
// pages.
constexpr std::size_t kLeastLeavesAtEnd = 3;
constexpr std::size_t kLeastLeavesWithin = 6;
}  // namespace

int RecordWriter::put(const RecordView& record) {
  if (const int code = prepare(record.key); code != 0) return code;
  EncodedRecord encoded = encoder_.encode(record);
  if (!gap_) {
    // Most runs have one record. Its put finds the gap, so random writes need no further search.
    if (const int code = write(encoded); code != 0) return code;
    gap_ = records_.gap();
  }
  if (!gap_) return 0;
  if (encoded.plain_bytes != 0) encoded.view.value = frames_.emplace_back(encoded.view.value);
  run_.push_back(encoded);
  return 0;
}

int RecordWriter::remove(std::string_view key) {
  if (const int code = prepare(key); code != 0) return code;
  const int code = records_.erase(key);
  return code == MDB_NOTFOUND ? 0 : code;
}

bool RecordWriter::has(const RecordView& record) {
  MDB_val value;
  if (records_.get(record.key, value) != 0 ||
      head_in(to_view(value)) != RecordHead{record.version, record.expires_ms, record.value.size()})
    return false;
  std::string buffer;
  const auto stored = decode_record(record.key, to_view(value), txn_.committed().dictionary().get(), buffer);
  return stored && stored->value == record.value;
}

int RecordWriter::flush() {
  int code = run_.size() > kLeastLeavesAtEnd ? create_leaves() : 0;
  for (std::size_t i = 1; code == 0 && i < run_.size(); ++i) code = write(run_[i]);
  run_.clear();
  frames_.clear();
  gap_.reset();
  return code;
}

/// Precedes each change of a key.
int RecordWriter::prepare(std::string_view key) {
  if (gap_ && ((gap_->end && key >= *gap_->end) || key <= run_.back().view.key)) {
    if (const int code = flush(); code != 0) return code;
  }
  return any_expire_ || txn_.committed().saved_bytes() != 0 ? forget(key) : 0;
}

/// Takes the key's present record out of "expiry" and "saved".
int RecordWriter::forget(std::string_view key) {
  MDB_val value;
  const int found = records_.get(key, value);
  if (found != 0) return found == MDB_NOTFOUND ? 0 : found;
  txn_.remove_saved(saved_bytes(key, to_view(value), page_bytes_));
  const std::uint64_t expires_ms = head_in(to_view(value)).expires_ms;
  if (expires_ms == 0) return 0;
  // A compaction may not have copied the entry yet. Otherwise the scrub reports that it is missing.
  const int code = expiry_.erase(encode_expiry(expires_ms, key));
  return code == MDB_NOTFOUND ? 0 : code;
}

int RecordWriter::create_leaves() {
  LeafPlan plan(page_bytes_);
  plan.start_after(gap_->ended_leaf, run_.front().view.key, run_.front().size());
  for (std::size_t i = 1; i < run_.size(); ++i) plan.add(run_[i].view.key, run_[i].size());
  const std::size_t least = gap_->ended_leaf.empty() ? kLeastLeavesWithin : kLeastLeavesAtEnd;
  return plan.leaves() < least ? 0 : plan.create_leaves(records_);
}

int RecordWriter::write(const EncodedRecord& encoded) {
  const RecordView& record = encoded.view;
  MDB_val value{encoded.size(), nullptr};
  if (const int code = records_.put(record.key, value, MDB_RESERVE); code != 0) return code;
  encoded.fill(static_cast<char*>(value.mv_data));
  txn_.add_saved(encoded.saved_bytes(page_bytes_));
  if (record.expires_ms == 0) return 0;
  any_expire_ = true;
  MDB_val nothing{};
  return expiry_.put(encode_expiry(record.expires_ms, record.key), nothing, 0);
}

}  // namespace dkv::lmdb
