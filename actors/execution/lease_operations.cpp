#include "actors/execution/lease_operations.hpp"

namespace dkv {

namespace {

// A lease with at most this TTL may use a reserve beyond the memory limit: this part of the limit. Leaked
// leases pile up only if they are long, so locks go on working.
constexpr std::uint64_t kMaxShortLeaseMs = 60'000;
constexpr std::size_t kShortLeaseReserve = 4;

/// Owner 0 has no credentials. While a cluster is being secured, one holder may appear with and without them.
bool is_same_owner(std::uint64_t one, std::uint64_t other) { return one == other || one == 0 || other == 0; }

/// Another user's lease looks like one that has ended. So does a revoked one, but its holder may give it up.
std::optional<OperationResult> require_lease(const LeaseId& id, const Operation& use, WorkingSet& records) {
  const PrimaryState& state = records.state();
  if (const auto& error = state.copy.reserved().leases().error()) return failed_result(*error);
  const LeaseIndex::Lease* lease = state.copy.reserved().leases().find(id);
  const bool is_own = lease != nullptr && is_same_owner(lease->value.owner, use.lease_owner());
  if (is_own && (use.code == OpCode::lease_revoke || state.is_live(id))) return std::nullopt;
  records.depend_on(state.head.seq);  // L1
  return OperationResult::failed(
      Errc::lease_ended,
      "lease " + to_string(id) +
          (is_own ? " was revoked by an admin" : " has expired, was revoked, or belongs to another user"));
}

std::optional<OperationResult> require_lease_memory(const PrimaryState& state, std::uint64_t ttl_ms) {
  if (const auto& error = state.copy.reserved().leases().error()) return failed_result(*error);
  const std::size_t used = state.copy.reserved().leases().bytes();
  const std::size_t limit = state.lease_memory_limit();
  if (used < limit || (ttl_ms <= kMaxShortLeaseMs && used - limit < limit / kShortLeaseReserve))
    return std::nullopt;
  return OperationResult::failed(Errc::overloaded, "shard " + state.shard->name +
                                                       " has no memory for more leases or attached keys; "
                                                       "see 'distrikv status'");
}

OperationResult extend_lease(const LeaseId& id, std::uint64_t owner, WorkingSet& records) {
  OperationResult result;
  result.ttl_ms = id.ttl_ms;
  result.version = records.put_reserved(records.copy(lease_key(id)), records.copy(encode(LeaseValue{owner})),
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
  if (auto failure = require_lease_memory(state, grant.ttl.ms)) return std::move(*failure);
  const Position version = state.lease_rules.unique_ids
                               ? unique_lease_version(records)
                               : Position{{}, Seq{state.copy.reserved().leases().leases()}};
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
  if (auto failure = require_lease(id, operation, records)) {
    if (!renews || state.lease_rules.never_revives) return std::move(*failure);
  }
  if (renews) {  // a lease without an owner belongs to the first user who renews it
    const LeaseIndex::Lease* lease = state.copy.reserved().leases().find(id);
    const bool has_owner = lease != nullptr && lease->value.owner != 0;
    return extend_lease(id, has_owner ? lease->value.owner : operation.lease_owner(), records);
  }
  OperationResult result;
  if (operation.code == OpCode::lease_revoke) {
    result.version = records.remove_reserved(operation.key);
  } else {
    result.ttl_ms =
        state.copy.clock().ttl_ms(state.copy.reserved().leases().find(id)->expires_ms, records.now());
  }
  return result;
}

std::optional<OperationResult> refuse_attachment(const Operation& operation, bool is_part,
                                                 WorkingSet& records) {
  const PrimaryState& state = records.state();
  if (!is_part && state.lease_rules.put_checks_lease) {
    if (state.topology->slots[operation.lease_slot.value] != state.self.shard)
      return OperationResult::failed(Errc::unavailable, "the lease is on another shard; retry");
    if (auto failure = require_lease(operation.lease(), operation, records)) return failure;
  }
  if (state.copy.reserved().leases().marker_of(operation.key) != nullptr) return std::nullopt;
  return require_lease_memory(state, operation.ttl.ms);
}

Explanation lease_memory_problem(const PrimaryState& state) {
  const LeaseIndex& index = state.copy.reserved().leases();
  const std::size_t limit = state.lease_memory_limit();
  if (index.bytes() == 0 || index.bytes() < limit - limit / 10) return {};
  return {
      .what = std::to_string(index.leases()) + " leases and " + std::to_string(index.markers()) +
              " attached keys use " + (index.bytes() < limit ? "over 90%" : "all") +
              " of the memory for leases",
      .details = {"At the limit, new ones are refused"},
      .advice = {
          {"If a program leaks them, stop it and revoke them; otherwise raise --memory and --owed-replies"},
          {"To see their owners, run:", {"lease", "list"}}}};
}

}  // namespace dkv
