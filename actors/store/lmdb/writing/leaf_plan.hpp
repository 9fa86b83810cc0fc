// Makes LMDB fill its leaves with a run of new keys, anywhere in a tree. Private to the LMDB store.
//
// LMDB splits a leaf in the middle or, for an insert at its end, before the last old entry. So ascending
// inserts leave space that nothing fills later. Here, the first key of each future leaf is inserted ahead of
// the others, with a placeholder of half a page. Every split then leaves one placeholder behind, alone in its
// leaf, and the real entries fit without another split. If LMDB splits differently, only space is lost.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/writing/write_transaction.hpp"

namespace dkv::lmdb {

class LeafPlan {
 public:
  explicit LeafPlan(std::size_t page_bytes)
      : capacity_(page_bytes - lmdb_layout::kPageHeaderBytes), used_(capacity_) {}

  /// The run follows this entry, which has just been put at the end of the committed page `leaf`. If that is
  /// empty, or without this call, the run starts a new leaf.
  void start_after(std::string_view leaf, std::string_view key, std::size_t value_bytes);
  /// Keys must ascend, and outlive the plan.
  void add(std::string_view key, std::size_t value_bytes);
  /// The number of new leaves.
  std::size_t leaves() const { return first_keys_.size(); }

  /// Inserts the placeholders, and returns LMDB's result. Call it once, with at least two leaves(). The
  /// caller must then put every added key, in order, or abort the transaction.
  int create_leaves(WriteCursor& cursor);

 private:
  /// The largest value that LMDB keeps in a leaf. Two such entries fill it.
  std::size_t max_inline_bytes(std::string_view key) const;
  std::size_t entry_bytes(std::string_view key, std::size_t value_bytes) const;

  std::size_t capacity_;
  std::size_t used_;         // of the last leaf
  std::size_t entries_ = 0;  // likewise
  std::vector<std::string_view> first_keys_;
  std::vector<std::string_view> end_keys_;  // the last keys of the leaves with many entries
  std::string_view last_key_;
  std::string_view previous_key_;
};

}  // namespace dkv::lmdb
