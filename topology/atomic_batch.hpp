// What an atomic batch must be, wherever it is looked at: by the client before it is sent, by a node's
// router. Also where it runs: its home, and the part of each shard.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Nothing when the operations can be a batch: each within its limits, prefixes before writes, at most
/// kMaxOperations in kMaxRequestBytes, or over several slots in kMaxTransactionBytes. Else the result of
/// each: bad_request or too_large of all, or of the wrong ones and aborted of the others.
/// One that is to be done `once` has no gets: bad_request.
std::vector<OperationResult> refuse_batch(std::span<const Operation> operations, std::size_t max_value_bytes,
                                          bool once = false);
/// check() for an operation that is not in an atomic batch.
Result<void> check_alone(const Operation& operation, std::size_t max_value_bytes);
/// The error of a batch that exceeds kMaxTransactionBytes.
Error transaction_too_large();

/// A prefix without a hash tag spans all slots.
bool spans_slots(std::span<const Operation> operations);

/// The key of the first write to a durable shard, else of the first write, else of the first operation, which
/// must exist. The primary of its slot runs the batch and keeps its outcome. A slot never moves between a
/// durable and a volatile shard, so every topology of a cluster gives the same key.
std::string_view home_key(const Topology& topology, std::span<const Operation> operations);
inline SlotId home_slot(const Topology& topology, std::span<const Operation> operations) {
  return slot_of(home_key(topology, operations));
}

/// Whether the shard owns every slot that the operations and their leases use. It allocates nothing.
bool is_within(const Topology& topology, ShardId shard, std::span<const Operation> operations);

/// The operations that one shard executes, in their order. They begin with a lease_check for each lease of
/// this shard to which the batch attaches a key. Its index is that of the first write with this lease.
struct BatchPart {
  ShardId shard;
  std::vector<std::uint32_t> indexes;  // of each, in the batch
  std::vector<Operation> operations;
  std::vector<std::shared_ptr<const std::string>> lease_keys;  // of those checks
};
/// Ordered by shard. A prefix without a hash tag is in the part of every shard that owns a slot.
std::vector<BatchPart> split_batch(const Topology& topology, std::span<const Operation> operations);

}  // namespace dkv
