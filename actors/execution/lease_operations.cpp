#include "actors/execution/lease_operations.hpp"

namespace dkv {

namespace {

/// Another user's lease looks like one that has ended.
std::optional<OperationResult> require_lease(const LeaseId& id, std::uint64_t owner, WorkingSet& records) {
  const PrimaryState& state = records.state();
  if (const auto& error = state.copy.leases().error()) return failed_result(*error);
  const LeaseIndex::Lease* lease = state.copy.leases().find(id);
  if (lease != nullptr && lease->owner == owner) return std::nullopt;
  records.depend_on(state.head.seq);  // L1
  return OperationResult::failed(
      Errc::lease_ended, "lease " + to_string(id) + " has expired, was revoked, or belongs to another user");
}

std::optional<OperationResult> require_lease_memory(const PrimaryState& state) {
  if (const auto& error = state.copy.leases().error()) return failed_result(*error);
  if (state.copy.leases().bytes() < state.copy.share().waiting.cap(state.max_lease_bytes))
    return std::nullopt;
  return OperationResult::failed(Errc::overloaded, "shard " + state.shard->name +
                                                       " has no memory for more leases or attached keys; "
                                                       "revoke some, or raise --memory and --owed-replies");
}

OperationResult extend_lease(const LeaseId& id, std::uint64_t owner, WorkingSet& records) {
  OperationResult result;
  result.ttl_ms = id.ttl_ms;
  result.version = records.put_reserved(records.copy(lease_key(id)), records.copy(encode_lease_owner(owner)),
                                        records.expiry_of({Ttl::Kind::limited, id.ttl_ms}));
  return result;
}

/// Two clusters with the same history have the same versions. Their ids must differ, or a holder could renew
/// a stranger's lease after its cluster was rebuilt. So the topology's random id fills the unused high bits.
Position unique_lease_version(const WorkingSet& records) {
  constexpr int kSeqBits = 40;
  Position version = records.next_version();
  version.seq.value ^= records.state().topology->change << kSeqBits;
  return version;
}

OperationResult run_lease_grant(const Operation& grant, WorkingSet& records) {
  const PrimaryState& state = records.state();
  if (auto failure = require_lease_memory(state)) return std::move(*failure);
  const Position version = state.lease_rules.unique_ids ? unique_lease_version(records)
                                                        : Position{{}, Seq{state.copy.leases().leases()}};
  const LeaseId id{slot_of(grant.key), version, grant.ttl.ms};
  OperationResult result = extend_lease(id, grant.lease_owner(), records);
  result.value = to_string(id);
  return result;
}

}  // namespace

OperationResult run_on_lease(const Operation& operation, WorkingSet& records) {
  if (operation.code == OpCode::lease_grant) return run_lease_grant(operation, records);
  const PrimaryState& state = records.state();
  const LeaseId id = lease_in(operation.key).value_or(LeaseId{});
  const bool renews = operation.code == OpCode::lease_renew;
  if (auto failure = require_lease(id, operation.lease_owner(), records)) {
    if (!renews || state.lease_rules.never_revives) return std::move(*failure);
  }
  if (renews) return extend_lease(id, operation.lease_owner(), records);
  OperationResult result;
  if (operation.code == OpCode::lease_revoke) {
    result.version = records.remove_reserved(operation.key);
  } else {
    result.ttl_ms = state.copy.clock().ttl_ms(state.copy.leases().find(id)->expires_ms, records.now());
  }
  return result;
}

std::optional<OperationResult> refuse_attachment(const Operation& operation, bool is_part,
                                                 WorkingSet& records) {
  const PrimaryState& state = records.state();
  if (!is_part && state.lease_rules.put_checks_lease) {
    if (state.topology->slots[operation.lease_slot.value] != state.self.shard)
      return OperationResult::failed(Errc::unavailable, "the lease is on another shard; retry");
    if (auto failure = require_lease(operation.lease(), operation.lease_owner(), records)) return failure;
  }
  return state.copy.leases().marker_of(operation.key) == nullptr ? require_lease_memory(state) : std::nullopt;
}

}  // namespace dkv
