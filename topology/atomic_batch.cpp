#include "topology/atomic_batch.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "messages/content_type.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

std::optional<SlotId> only_slot(const Operation& operation) {
  return operation.is_prefix ? slot_of_prefix(operation.key) : slot_of(operation.key);
}

std::optional<Error> why_none(std::span<const Operation> operations, bool once) {
  if (operations.size() > kMaxOperations) {
    return Error{Errc::bad_request,
                 "an atomic batch has at most " + std::to_string(kMaxOperations) + " operations"};
  }
  std::size_t payload = 0;
  std::size_t bytes = kRequestOverhead;
  std::size_t prefixes = 0;
  bool has_written = false;
  std::size_t typed_puts = 0;
  for (const Operation& operation : operations) {
    if (is_on_lease(operation.code) && writes(operation))
      return Error{Errc::bad_request, "an atomic batch cannot grant, renew or revoke a lease"};
    if (operation.is_prefix && has_written)
      return Error{Errc::bad_request, "a prefix must precede the writes of its batch"};
    if (operation.is_prefix && ++prefixes > kMaxPrefixes)
      return Error{Errc::bad_request, "a batch has at most " + std::to_string(kMaxPrefixes) + " prefixes"};
    has_written = has_written || writes(operation);
    if (once && operation.code == OpCode::get) {
      return Error{Errc::bad_request, "an idempotent batch cannot contain gets; send them separately"};
    }
    payload += payload_bytes(operation);
    bytes += payload_bytes(operation) + kOperationOverhead + bytes_of_type(operation);
    if (!operation.content_type.empty()) ++typed_puts;
  }
  if (operations.size() + typed_puts > kMaxOperations) {
    return Error{Errc::bad_request, "an atomic batch has at most " + std::to_string(kMaxOperations) +
                                        " operations, and a put with a content type counts as two"};
  }
  if (payload > kMaxTransactionBytes && spans_slots(operations)) return transaction_too_large();
  if (bytes > kMaxRequestBytes) {
    return Error{Errc::too_large, "the batch is too large: keys and values may total at most 17 MiB"};
  }
  return std::nullopt;
}

void add_lease_checks(const Topology& topology, std::span<const Operation> operations,
                      std::map<ShardId, BatchPart>& parts) {
  std::set<std::pair<LeaseId, std::uint64_t>> checked;
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    const Operation& write = operations[i];
    if (!write.attaches() || !checked.emplace(write.lease(), write.lease_owner()).second) continue;
    BatchPart& part = parts[topology.slots[write.lease_slot.value]];
    part.lease_keys.push_back(std::make_shared<const std::string>(lease_key(write.lease())));
    part.indexes.push_back(i);
    part.operations.push_back({OpCode::lease_check, *part.lease_keys.back(), {}});
    part.operations.back().set_lease_owner(write.lease_owner());
  }
}

}  // namespace

std::vector<OperationResult> refuse_batch(std::span<const Operation> operations, std::size_t max_value_bytes,
                                          bool once) {
  if (const auto error = why_none(operations, once)) {
    return {operations.size(), OperationResult::failed(error->code, error->message)};
  }
  std::vector<OperationResult> results;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const auto checked = check(operations[i], max_value_bytes);
    if (checked) continue;
    results.resize(operations.size(), aborted());
    results[i] = OperationResult::failed(checked.error().code, checked.error().message);
  }
  return results;
}

Result<void> check_alone(const Operation& operation, std::size_t max_value_bytes) {
  if (operation.is_prefix) return Error{Errc::bad_request, "a prefix needs an atomic batch"};
  return check(operation, max_value_bytes);
}

Error transaction_too_large() {
  return {Errc::too_large,
          "a write whose lease is on another shard, or an atomic batch over several slots, may read 4 MiB and "
          "write 4 MiB, and a touch writes its key's whole value again; use a TTL instead of the lease, or split the batch"};
}

bool spans_slots(std::span<const Operation> operations) {
  if (operations.empty()) return false;
  const auto first = only_slot(operations.front());
  return !first || std::any_of(operations.begin() + 1, operations.end(),
                               [&](const Operation& operation) { return only_slot(operation) != first; });
}

std::string_view home_key(const Topology& topology, std::span<const Operation> operations) {
  const Operation* first_write = nullptr;
  for (const Operation& operation : operations) {
    if (!writes(operation)) continue;
    const ShardInfo* shard = topology.find_shard(topology.slots[slot_of(operation.key).value]);
    if (shard == nullptr || shard->store == StoreKind::lmdb) return operation.key;
    if (first_write == nullptr) first_write = &operation;
  }
  return (first_write != nullptr ? *first_write : operations.front()).key;
}

bool is_within(const Topology& topology, ShardId shard, std::span<const Operation> operations) {
  if (topology.shards.size() == 1) return topology.shards.front().id == shard;
  return std::all_of(operations.begin(), operations.end(), [&](const Operation& operation) {
    if (operation.attaches() && topology.slots[operation.lease_slot.value] != shard) return false;
    if (const auto slot = only_slot(operation)) return topology.slots[slot->value] == shard;
    return std::ranges::all_of(topology.slots, [&](ShardId owner) { return owner == shard; });
  });
}

std::vector<BatchPart> split_batch(const Topology& topology, std::span<const Operation> operations) {
  std::map<ShardId, BatchPart> by_shard;
  add_lease_checks(topology, operations, by_shard);
  std::set<ShardId> owners;
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    const auto add_to = [&](ShardId shard) {
      BatchPart& part = by_shard[shard];
      part.indexes.push_back(i);
      part.operations.push_back(operations[i]);
    };
    if (const auto slot = only_slot(operations[i])) {
      add_to(topology.slots[slot->value]);
      continue;
    }
    if (owners.empty())
      std::unique_copy(topology.slots.begin(), topology.slots.end(), std::inserter(owners, owners.end()));
    std::ranges::for_each(owners, add_to);
  }
  std::vector<BatchPart> parts;
  parts.reserve(by_shard.size());
  for (auto& [shard, part] : by_shard) parts.emplace_back(std::move(part)).shard = shard;
  return parts;
}

}  // namespace dkv
