// Writes and deletes the outcomes of idempotent writes in bulk. A busy shard has far more of them than user
// records. They are stored like any record with a TTL, so older releases read and expire them.
// Private to the LMDB store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "actors/store/lmdb/loading/write_loader.hpp"
#include "actors/store/lmdb/writing/write_transaction.hpp"
#include "messages/peer/records.hpp"

namespace dkv::lmdb {

/// The share of a transaction's size that an outcome takes, if it follows the outcome `previous` (or none).
std::size_t outcome_cost(std::string_view previous, std::string_view key, std::size_t page_bytes);

/// Requires outcomes in key order. Returns LMDB's result.
int put_outcomes(WriteTransaction& txn, std::span<const RecordView> outcomes);

/// The progress of deleting the outcomes that expire up to `horizon_ms`.
struct OutcomePurge {
  std::uint64_t horizon_ms = 0;
  std::size_t left = 0;       // how many more may be deleted; 0: finished
  std::uint64_t from_ms = 0;  // no earlier one remains
  bool is_large = false;      // the last round filled its transaction
};

/// Expired outcomes are the oldest pages, and so the first to leave the page cache.
struct PurgeReads {
  WriteLoader& loader;
  std::span<char> map;  // for readahead in the index; may be empty
};

/// Continues the purge until its cost reaches `bytes`. Returns LMDB's result.
int purge_outcomes(WriteTransaction& txn, const PurgeReads& reads, OutcomePurge& purge, std::size_t bytes);

}  // namespace dkv::lmdb
