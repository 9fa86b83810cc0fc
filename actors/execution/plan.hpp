// What a shard would do for its part of an atomic batch, and how the parts' results become one reply.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "messages/once.hpp"
#include "messages/operation.hpp"
#include "messages/planned_write.hpp"

namespace dkv {

/// The idempotency key of a batch, as one of its shards sees it.
struct OnceUse {
  OnceId id{};  // zero: none
  SlotId home{};
  /// A transaction with this key and another home has committed on this shard, and has no outcome yet.
  bool is_decided_elsewhere = false;
};

struct Plan {
  /// One for each operation of the part. A prefix has this shard's records and its share of the ETag, which
  /// a check has not compared yet. The version of a planned write is planned_version().
  std::vector<OperationResult> results;
  std::vector<PlannedWrite> writes;  // one for each write that succeeds, in their order
  Errc failure = Errc::ok;           // else the results have this code or are aborted, and nothing is written
};

/// Stands for the version that this operation's write will get. No record has epoch 0.
constexpr Position planned_version(std::uint32_t operation) { return {Epoch{0}, Seq{operation + 1ULL}}; }

/// Plan::results of one shard, and the index of each in the batch.
struct PartResults {
  std::span<const std::uint32_t> indexes;
  std::vector<OperationResult> results;
  std::size_t lease_checks = 0;  // so many of the first count only if they fail: see BatchPart
};

struct MergedResults {
  std::vector<OperationResult> results;  // one for each operation of the batch
  Errc failure = Errc::ok;               // as in Plan
};

/// Joins the results of all parts, or of any parts of which one has failed. It adds up the prefixes, compares
/// their ETags, and enforces the limits of the whole batch.
MergedResults merge_results(std::span<const Operation> operations, std::vector<PartResults> parts);

/// Replaces every planned version: by the written one, or by zero if `versions` lacks it.
void fill_versions(std::span<OperationResult> results, std::span<const WrittenVersion> versions);

}  // namespace dkv
