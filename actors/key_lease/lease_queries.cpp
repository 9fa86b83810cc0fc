#include "actors/key_lease/lease_queries.hpp"

#include <algorithm>
#include <map>

namespace dkv {

namespace {
// The markers that one query visits, shared equally by its leases. It keeps the turn at a few milliseconds.
constexpr std::size_t kMaxCountedLeaseKeys = 50'000;
}  // namespace

Response LeaseQueries::answer(const rpc::Request& request, Effects& out) {
  const auto query = lease_admin::decode_query(request.maintenance->query);
  auto entries = query ? run(*query, out) : query.error();
  if (!entries) return Response({request.request_id, entries.error()});
  lease_admin::Answer answer{.entries = std::move(*entries)};
  for (SlotId slot; slot.value < std::uint16_t{kSlotCount}; ++slot.value) {
    if (owns(slot)) answer.coverage += lease_admin::coverage_of(slot);
  }
  std::string encoded = encode(answer);
  const std::size_t bytes = encoded.size();
  const bool revokes = query->step >= lease_admin::Step::revoke;
  return Response({request.request_id, rpc::MaintenanceReply{std::move(encoded)}},
                  {.depends_on = !revokes || state_.lease_rules.revocation_waits ? state_.head.seq : Seq{},
                   .has_writes = revokes,
                   .bytes = bytes});
}

Result<LeaseQueries::Entries> LeaseQueries::run(const lease_admin::Query& query, Effects& out) {
  if (const auto& error = state_.copy.reserved().leases().error()) return *error;
  if (query.step == lease_admin::Step::list) return list(query);
  if (query.step == lease_admin::Step::describe) return describe(query);
  return revoke(query, out);
}

lease_admin::Entry LeaseQueries::entry_of(const LeaseId& id) const {
  const LeaseIndex::Lease* lease = owns(id.slot) ? state_.copy.reserved().leases().find(id) : nullptr;
  if (lease == nullptr) return {id};
  return {id, state_.copy.clock().ttl_ms(lease->expires_ms, records_.now()), lease->value.owner,
          lease->value.is_revoked};
}

LeaseQueries::Entries LeaseQueries::list(const lease_admin::Query& query) const {
  const std::size_t limit = std::min<std::size_t>(query.limit, lease_admin::kMaxLeases);
  Entries entries;
  state_.copy.reserved().leases().visit_leases(query.after, [&](const LeaseId& id) {
    if (entries.size() == limit) return false;
    if (owns(id.slot)) entries.push_back(entry_of(id));
    return true;
  });
  return entries;
}

LeaseQueries::Entries LeaseQueries::describe(const lease_admin::Query& query) const {
  std::map<std::string_view, std::uint64_t> waiters;
  std::map<LeaseId, std::string_view> awaited;
  for (const auto& [key, lease] : waiting_) {
    ++waiters[key];
    if (lease) awaited.emplace(lease, key);
  }
  Entries entries;
  for (const LeaseId& id : query.leases) {
    const std::size_t most_named =
        std::min<std::size_t>(query.limit, lease_admin::kMaxNamedKeys / query.leases.size());
    std::size_t visits_left = kMaxCountedLeaseKeys / query.leases.size();
    lease_admin::Entry& entry = entries.emplace_back(entry_of(id));
    if (const auto key = awaited.find(id); key != awaited.end()) entry.waits_for = key->second;
    state_.copy.reserved().leases().visit_markers(id, [&](const LeaseIndex::Attachment& marker) {
      entry.has_more_keys = visits_left-- == 0;
      if (entry.has_more_keys) return false;
      if (!owns(slot_of(marker.key))) return true;
      if (++entry.key_count <= most_named) entry.keys.push_back(marker.key);
      if (const auto count = waiters.find(marker.key); count != waiters.end()) entry.waiters += count->second;
      return true;
    });
  }
  return entries;
}

/// L7. Like a renewal it ignores locks: a key that a transaction still attaches goes with the others. The
/// ExpirySweeper deletes the record.
Result<LeaseQueries::Entries> LeaseQueries::revoke(const lease_admin::Query& query, Effects& out) {
  const auto is_served = [&](const LeaseId& id) { return owns(id.slot) && !host_.is_held(id.slot); };
  if (!std::ranges::all_of(query.leases, is_served))
    return Error{Errc::unavailable, "the lease is moving to another shard; retry"};
  if (auto refusal = records_.refusal(false, 0)) return std::move(*refusal);
  const KeyLeaseRules& rules = state_.lease_rules;
  const bool ends_now = query.step == lease_admin::Step::revoke_now || !rules.revoked_lease_stays;
  Entries entries;
  for (const LeaseId& id : query.leases) {
    lease_admin::Entry& entry = entries.emplace_back(entry_of(id));
    if (entry.left_ms == 0 || (entry.is_revoked && !ends_now)) continue;
    entry.is_revoked = true;
    if (ends_now) entry.left_ms = 1;
    if (!rules.revocation_logged) state_.unlogged_revocations.insert(id);
    const LeaseValue value{entry.owner, static_cast<bool>(rules.revocation_logged)};
    records_.put_reserved(records_.copy(lease_key(id)), records_.copy(encode(value)),
                          records_.expiry_of({Ttl::Kind::limited, entry.left_ms}));
    records_.flush(out);
  }
  return entries;
}

}  // namespace dkv
