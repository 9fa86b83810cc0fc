#include "actors/store/lmdb/writing/outcomes.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <queue>
#include <vector>

#include "actors/store/lmdb/format/map.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/handles.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv::lmdb {

namespace {

// The number of expiry times whose outcomes are deleted together. Each needs a cursor.
constexpr std::size_t kMaxMergedTimes = 64;
// Both passes of in_filling_order() run over this many entries, whose pages stay in the processor's cache.
constexpr std::size_t kFillingChunk = 576;

/// An outcome's key in the database "expiry".
class OutcomeEntry {
 public:
  OutcomeEntry(std::uint64_t expires_ms, std::string_view outcome) : at_ms_(expires_ms) {
    fill_expiry(bytes_.data(), expires_ms);
    outcome.copy(bytes_.data() + kExpiryBytes, kOutcomeKeyBytes);
  }
  std::uint64_t at_ms() const { return at_ms_; }
  std::string_view bytes() const { return {bytes_.data(), bytes_.size()}; }
  std::string_view key() const { return bytes().substr(kExpiryBytes); }

 private:
  std::uint64_t at_ms_;
  std::array<char, kExpiryBytes + kOutcomeKeyBytes> bytes_{};
};

/// From key order to the order of the index.
void sort_by_expiry(std::vector<OutcomeEntry>& entries) {
  std::stable_sort(entries.begin(), entries.end(),
                   [](const OutcomeEntry& a, const OutcomeEntry& b) { return a.at_ms() < b.at_ms(); });
}

/// Ascending inserts into the middle of a tree leave its pages half empty, because LMDB splits a page in the
/// middle. So five of nine entries go first, and the other four then fill those pages to 90%.
template <class Item, class Insert>
int in_filling_order(std::span<const Item> items, Insert insert) {
  for (std::size_t first = 0; first < items.size(); first += kFillingChunk) {
    const std::size_t end = std::min(first + kFillingChunk, items.size());
    for (const std::size_t pass : {0U, 1U}) {
      for (std::size_t i = first; i < end; ++i) {
        if (i % 9 % 2 != pass) continue;
        if (const int code = insert(items[i]); code != 0) return code;
      }
    }
  }
  return 0;
}

int put_outcome(WriteCursor& records, WriteCursor& index, const RecordView& outcome) {
  const std::size_t size = kRecordHeaderBytes + outcome.value.size();
  MDB_val value{size, nullptr};
  int code = records.put(outcome.key, value, MDB_RESERVE | MDB_NOOVERWRITE);
  if (code == MDB_KEYEXIST) {
    code = index.erase(OutcomeEntry(head_in(to_view(value)).expires_ms, outcome.key).bytes());
    if (code != 0 && code != MDB_NOTFOUND) return code;
    value = {size, nullptr};
    code = records.put(outcome.key, value, MDB_RESERVE);
  }
  if (code == 0) EncodedRecord{outcome}.fill(static_cast<char*>(value.mv_data));
  return code;
}

/// A cursor of the index that stands on an outcome. The greatest head has the smallest key.
struct OutcomeHead {
  WriteCursor* cursor = nullptr;
  std::string_view entry{};
  std::uint64_t at_ms = 0;
  std::string_view key{};
  bool operator<(const OutcomeHead& other) const { return key > other.key; }

  /// After a move with the result `code`: goes on to the first outcome. MDB_NOTFOUND: none expires up to
  /// `until_ms`.
  int settle(int code, std::uint64_t until_ms) {
    for (; code == 0; code = cursor->next(entry)) {
      const auto time = expiry_in(entry);
      if (!time) continue;
      if (*time > until_ms) return MDB_NOTFOUND;
      at_ms = *time;
      key = entry.substr(kExpiryBytes);
      if (is_outcome_key(key)) break;
    }
    return code;
  }
};

/// Lists outcomes of the earliest expiry times in key order, and reduces `bytes` by their cost. In the order
/// of the index, each time would rewrite a page of every slot.
int list_expired(WriteTransaction& txn, OutcomePurge& purge, std::size_t& bytes,
                 std::vector<OutcomeEntry>& found) {
  std::deque<WriteCursor> cursors;
  std::priority_queue<OutcomeHead> heads;
  for (std::uint64_t from_ms = purge.from_ms; heads.size() < kMaxMergedTimes;) {
    WriteCursor& cursor = cursors.emplace_back(txn, Tree::expiry);
    if (cursor.code() != 0) return cursor.code();
    const std::string first = encode_expiry(from_ms, kReservedPrefix);
    OutcomeHead head{&cursor, first};
    const int code = head.settle(cursor.seek(head.entry), purge.horizon_ms);
    if (code == MDB_NOTFOUND) break;
    if (code != 0) return code;
    if (heads.empty()) purge.from_ms = head.at_ms;
    from_ms = head.at_ms + 1;
    heads.push(head);
  }
  for (std::string_view previous; !heads.empty() && bytes > 0 && found.size() < purge.left;) {
    OutcomeHead head = heads.top();
    heads.pop();
    found.emplace_back(head.at_ms, head.key);
    bytes -= std::min(bytes, outcome_cost(previous, head.key, txn.page_bytes()));
    previous = head.key;
    const int code = head.settle(head.cursor->next(head.entry), head.at_ms);
    if (code == 0) heads.push(head);
    if (code != 0 && code != MDB_NOTFOUND) return code;
  }
  return 0;
}

/// The record must agree with the index, so that damage to one of them deletes no live outcome.
int erase_outcome(WriteCursor& records, const OutcomeEntry& entry) {
  MDB_val value;
  const int code = records.get(entry.key(), value);
  if (code != 0) return code == MDB_NOTFOUND ? 0 : code;
  return head_in(to_view(value)).expires_ms == entry.at_ms() ? records.erase(entry.key()) : 0;
}

void load_outcomes(const MappedTree* records, WriteLoader& loader, std::span<const OutcomeEntry> next) {
  if (records == nullptr) return;
  loader.load(*records, [&](std::vector<std::string_view>& keys) {
    for (const OutcomeEntry& entry : next.first(std::min(next.size(), WriteLoader::kRecordsPerLoad)))
      keys.push_back(entry.key());
  });
}

int erase_outcomes(WriteTransaction& txn, const PurgeReads& reads, std::vector<OutcomeEntry>& entries) {
  WriteCursor records(txn, Tree::records);
  WriteCursor index(txn, Tree::expiry);
  int code = records.code() != 0 ? records.code() : index.code();
  for (std::size_t i = 0; code == 0 && i < entries.size(); ++i) {
    if (i % WriteLoader::kRecordsPerLoad == 0)
      load_outcomes(txn.committed().mapped(Tree::records), reads.loader, std::span(entries).subspan(i));
    code = erase_outcome(records, entries[i]);
  }
  sort_by_expiry(entries);
  for (auto at = entries.begin(); code == 0 && at != entries.end(); ++at) code = index.erase(at->bytes());
  return code;
}

}  // namespace

/// One client's outcomes in a slot are neighbours. The quarter page is several times their size: it keeps a
/// commit short, because the log's syncs wait for it.
std::size_t outcome_cost(std::string_view previous, std::string_view key, std::size_t page_bytes) {
  const bool is_neighbour = previous.starts_with(key.substr(0, kOutcomeKeyBytes - sizeof(std::uint64_t)));
  return page_bytes / 4 + (is_neighbour ? 0 : page_bytes);
}

int put_outcomes(WriteTransaction& txn, std::span<const RecordView> outcomes) {
  WriteCursor records(txn, Tree::records);
  WriteCursor index(txn, Tree::expiry);
  if (records.code() != 0 || index.code() != 0) return records.code() != 0 ? records.code() : index.code();
  const int code = in_filling_order(
      outcomes, [&](const RecordView& outcome) { return put_outcome(records, index, outcome); });
  if (code != 0) return code;
  std::vector<OutcomeEntry> entries;
  entries.reserve(outcomes.size());
  for (const RecordView& outcome : outcomes) {
    if (outcome.expires_ms != 0) entries.emplace_back(outcome.expires_ms, outcome.key);
  }
  sort_by_expiry(entries);
  return in_filling_order(std::span<const OutcomeEntry>(entries), [&](const OutcomeEntry& entry) {
    MDB_val nothing{};
    return index.put(entry.bytes(), nothing, 0);
  });
}

int purge_outcomes(WriteTransaction& txn, const PurgeReads& reads, OutcomePurge& purge, std::size_t bytes) {
  std::vector<OutcomeEntry> expired;
  while (purge.left > 0 && bytes > 0) {
    expired.clear();
    {
      const ReadAhead ahead(purge.is_large ? reads.map : std::span<char>());
      if (const int code = list_expired(txn, purge, bytes, expired); code != 0) return code;
    }
    purge.is_large = bytes == 0;
    const int code = erase_outcomes(txn, reads, expired);
    if (code != 0 && code != MDB_NOTFOUND) return code;
    // An index that does not find its own entry is damaged, and would list that entry again.
    purge.left = expired.empty() || code == MDB_NOTFOUND ? 0 : purge.left - expired.size();
  }
  return 0;
}

}  // namespace dkv::lmdb
