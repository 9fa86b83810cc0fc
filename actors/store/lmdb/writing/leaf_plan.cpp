#include "actors/store/lmdb/writing/leaf_plan.hpp"

#include <algorithm>
#include <utility>

namespace dkv::lmdb {

namespace {
constexpr std::size_t kNodeOffsetBytes = 2;
// LMDB searches from the root for a key beyond a leaf's last one. From this many entries on, an empty
// placeholder at the leaf's end saves more than it costs.
constexpr std::size_t kManyLeafEntries = 6;

std::size_t bytes_in_leaf(std::size_t node_bytes) { return kNodeOffsetBytes + node_bytes + node_bytes % 2; }
}  // namespace

void LeafPlan::start_after(std::string_view leaf, std::string_view key, std::size_t value_bytes) {
  using namespace lmdb_layout;
  const std::size_t count = leaf.empty() ? 0 : node_count(leaf);
  const std::string_view last = count == 0 ? std::string_view() : node_at(leaf, count - 1);
  if (last.empty()) return;
  const std::size_t bytes = entry_bytes(key, value_bytes);
  used_ = capacity_ + u16(leaf, kLowerAt) - u16(leaf, kUpperAt) + bytes;
  if (used_ > capacity_) used_ = bytes_in_leaf(node_bytes(last, true)) + bytes;  // the put has split the leaf
  if (used_ > capacity_ / 2) used_ = bytes;  // the first placeholder will split it
}

std::size_t LeafPlan::max_inline_bytes(std::string_view key) const {
  const std::size_t half = capacity_ / 2;
  return half - std::min(half, kNodeOffsetBytes + lmdb_layout::kNodeHeaderBytes + key.size());
}

std::size_t LeafPlan::entry_bytes(std::string_view key, std::size_t value_bytes) const {
  const std::size_t payload = value_bytes <= max_inline_bytes(key) ? value_bytes : sizeof(std::uint64_t);
  return bytes_in_leaf(lmdb_layout::kNodeHeaderBytes + key.size() + payload);
}

void LeafPlan::add(std::string_view key, std::size_t value_bytes) {
  const std::size_t bytes = entry_bytes(key, value_bytes);
  if (used_ + bytes > capacity_) {
    first_keys_.push_back(key);
    if (entries_ >= kManyLeafEntries) end_keys_.push_back(last_key_);
    used_ = entries_ = 0;
  }
  ++entries_;
  used_ += bytes;
  previous_key_ = std::exchange(last_key_, key);
}

int LeafPlan::create_leaves(WriteCursor& cursor) {
  DKV_ASSERT(leaves() >= 2);
  const auto reserve = [&](std::string_view key, std::size_t bytes) {
    MDB_val placeholder{bytes, nullptr};
    return cursor.put(key, placeholder, MDB_RESERVE);
  };
  // The last leaf splits off only when it gets a second key.
  if (first_keys_.back() == last_key_) first_keys_.back() = previous_key_;
  for (const std::string_view key : first_keys_) {
    if (const int code = reserve(key, max_inline_bytes(key)); code != 0) return code;
  }
  int code = reserve(last_key_, 0);
  for (auto key = end_keys_.begin(); code == 0 && key != end_keys_.end(); ++key) code = reserve(*key, 0);
  return code;
}

}  // namespace dkv::lmdb
