#include "actors/store/lmdb/space/repacker.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/writing/leaf_plan.hpp"
#include "actors/store/lmdb/writing/write_transaction.hpp"

namespace dkv::lmdb {

namespace {

constexpr std::uint64_t kMostRepackedBytes = std::uint64_t{1} << 20;
constexpr std::size_t kPagesPerRepackMemo = 1024;
// A pass reads all leaves, so it waits until this part of the records has been deleted.
constexpr std::uint64_t kRemovedShare = 64;
// Leaves are rewritten if this part of them is empty.
constexpr std::uint64_t kSparseShare = 8;
// A disk that is full accepts writes again with this much room.
constexpr std::uint64_t kRepackBelowRoom = std::uint64_t{1} << 20;

struct AdjacentLeaves {
  std::vector<std::pair<std::string_view, std::string_view>> records;  // in the map, as they are stored
  std::uint64_t leaf_bytes = 0;
  std::uint64_t empty_bytes = 0;
  std::uint64_t large_value_bytes = 0;
  std::string next_key;  // empty at the end of the tree
};

/// Adds the leaf at whose first node `path` stands, and stops at its last node.
Reach add_leaf(TreeChecker& checker, TreePath& path, AdjacentLeaves& leaves) {
  using namespace lmdb_layout;
  leaves.leaf_bytes += path.page().size();
  leaves.empty_bytes += std::size_t{u16(path.page(), kUpperAt)} - u16(path.page(), kLowerAt);
  for (;;) {
    std::string_view value;
    if (const Reach reach = checker.check_value(path.node(), value); reach != Reach::found) return reach;
    leaves.records.emplace_back(key_of(path.node()), value);
    if (u16(path.node(), kNodeFlagsAt) == kOnOverflowPages) leaves.large_value_bytes += value.size();
    if (path.is_at_last_node()) return Reach::found;
    if (const Reach reach = path.move(path.size(), true); reach != Reach::found) return reach;
  }
}

/// The leaves after the one of `key`, below the same branch. That one stays, so that LMDB merges the emptied
/// leaves into it, and leaves the next one alone. Then all inserts go to the end of a page.
Result<AdjacentLeaves> leaves_after(const MappedTree& tree, std::string_view key, std::uint64_t most_bytes) {
  CheckMemo memo(kPagesPerRepackMemo);
  TreeChecker checker(tree, memo);
  TreePath path(checker);
  AdjacentLeaves leaves;
  Reach reach = key.empty() ? path.descend(tree.depth, true) : path.find(key);
  while (reach == Reach::found) {
    const bool is_last =
        path.parent().is_at_last_node() || leaves.leaf_bytes + leaves.large_value_bytes >= most_bytes;
    reach = path.move(tree.depth - 1, true);
    if (reach == Reach::found) reach = path.descend(tree.depth, true);
    if (reach == Reach::found && is_last) {
      leaves.next_key = lmdb_layout::key_of(path.node());
      break;
    }
    if (reach == Reach::found) reach = add_leaf(checker, path, leaves);
  }
  if (reach == Reach::damaged) return checker.error();
  return leaves;
}

using RepackedRecords = std::vector<std::pair<std::string, std::string>>;

/// A page of the map turns into zeros when the disk fails to read it, even once. So only copies that pass
/// their checksums may replace the records.
Result<RepackedRecords> verified_records_of(const AdjacentLeaves& leaves) {
  RepackedRecords records(leaves.records.begin(), leaves.records.end());
  for (const auto& [key, stored] : records) {
    if (const auto record = verify_record(key, stored); !record) return record.error();
  }
  return records;
}

/// Returns LMDB's result.
int insert_again(WriteTransaction& txn, const RepackedRecords& records) {
  WriteCursor cursor(txn, Tree::records);
  int code = cursor.code();
  for (const auto& record : records) {
    if (code == 0) code = cursor.erase(record.first);
  }
  LeafPlan plan(txn.page_bytes());
  for (const auto& [key, stored] : records) plan.add(key, stored.size());
  // The plan loses up to a page at its start. Plain inserts lose the space of one record in each leaf.
  const bool pays = plan.leaves() >= 2 && plan.leaves() * plan.leaves() >= records.size();
  if (code == 0 && pays) code = plan.create_leaves(cursor);
  for (const auto& [key, stored] : records) {
    MDB_val value = to_val(stored);
    if (code == 0) code = cursor.put(key, value, 0);
  }
  return code;
}

/// Commits only if that saves pages. Sets `next_key` to where the next call starts.
Result<void> repack_leaves(Environment& env, const std::string& key, std::string& next_key) {
  WriteTransaction txn(env);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  const MappedTree* tree = txn.committed().mapped(Tree::records);
  if (tree == nullptr || tree->depth < 2) return {};
  const std::uint64_t most_bytes = std::min(kMostRepackedBytes, env.transaction_room() / 2);
  const auto leaves = leaves_after(*tree, key, most_bytes);
  if (!leaves) return leaves.error();
  next_key = leaves->next_key;
  if (leaves->empty_bytes <= leaves->leaf_bytes / kSparseShare || leaves->large_value_bytes > 2 * most_bytes)
    return {};
  const auto records = verified_records_of(*leaves);
  if (!records) return records.error();
  MDB_stat after{};
  int code = insert_again(txn, *records);
  if (code == 0) code = mdb_stat(txn.get(), env.trees().records, &after);
  if (code != 0) return txn.failure("cannot merge pages", code);
  const MDB_stat& before = txn.committed().sizes(Tree::records);
  if (after.ms_entries != before.ms_entries || after.ms_leaf_pages >= before.ms_leaf_pages) return {};
  return txn.commit();
}

}  // namespace

void Repacker::on_checkpoint(const Memtable& memtable) {
  if (!env_.is_room_scarce()) {
    removals_ += memtable.size();  // an upper bound, which costs no pass over the memtable
    return;
  }
  for (auto at = memtable.seek(); !at.at_end(); at.next()) removals_ += at.record().removed ? 1U : 0U;
}

/// A pass starts when the disk is full, and pauses once room is ample.
bool Repacker::is_due() {
  if (!env_.latest() || !env_.has_sound_free_list() || !env_.is_room_scarce()) return false;
  if (env_.value_room() == 0) return false;  // the rest is for the logs
  if (!next_key_.empty()) return true;
  if (env_.room() > kRepackBelowRoom ||
      removals_ <= env_.latest()->sizes(Tree::records).ms_entries / kRemovedShare)
    return false;
  removals_ = 0;
  return true;
}

Result<bool> Repacker::step() {
  if (!is_due()) return false;
  std::string next_key;
  const auto repacked = env_.attempt([&] { return repack_leaves(env_, next_key_, next_key); });
  if (repacked) {
    next_key_ = std::move(next_key);
    return !next_key_.empty();
  }
  if (next_key_.empty()) removals_ = UINT32_MAX;  // the pass has yet to start
  if (repacked.error().code == Errc::disk_full) return false;
  return repacked.error();
}

}  // namespace dkv::lmdb
