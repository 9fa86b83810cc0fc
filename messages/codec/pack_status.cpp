#include "messages/codec/pack_status.hpp"

#include "messages/codec/fields.hpp"
#include "messages/limits.hpp"
#include "messages/rpc.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMaxStatusMembers = 4096;
constexpr std::size_t kMaxStatusKeepers = 16;
constexpr std::size_t kMaxLatencyBuckets = 64;

/// With one entry for each member. The caller starts the array.
void list_usage(auto& io, Is<NodeUsage> auto& m, auto& members) {
  io.elements(m.uptime_ms, m.reads, m.writes, m.errors, at_most(m.latency, kMaxLatencyBuckets));
  io.array(members.size());
  for (auto& member : members) io.elements(member.usage);
  io.elements(m.memory_budget, m.memory_used, m.is_exposed);
}

/// With one entry for each member.
void list_disk(auto& io, Is<DiskHealth> auto& m, auto& members, auto& health) {
  const std::size_t count = io.varying_array(health ? 5 : 4);
  io.require(count == 4 || count == 5);
  io.elements(m.recent_repairs, m.is_failing, m.scrub_interval_ms);
  io.array(members.size());
  for (auto& member : members) io(text_of_at_most(member.damage, kMaxRequestBytes), member.scrubbed_ms);
  if (count == 5) io.elements(present(health));
}

/// An array of one element or none.
void list_optional(auto& io, auto& field) {
  const std::size_t count = io.varying_array(field ? 1 : 0);
  io.require(count <= 1);
  if (count == 1) io.elements(present(field));
}

}  // namespace

void list_fields(auto& io, Is<ReplicaStatus> auto& m) {
  io(wire_name(m.node), m.in_sync, m.counted, m.heard, m.durable, m.lag_events, m.silent_ms);
}

void list_fields(auto& io, Is<MemberStatus> auto& m) {
  io.array(19);
  io.elements(m.shard, wire_name(m.shard_name), m.primary, m.ready, wire_name(m.state),
              text_of_at_most(m.problem, kMaxRequestBytes), m.epoch, m.head, m.durable, m.commit, m.applied,
              m.lag_events, m.gaps_repaired, m.copied_records, m.copied_bytes, m.is_volatile, m.leased);
  io.elements(m.primary ? m.lease_ms : m.fill_per_minute, at_most(m.replicas, kAnyCount));
}

void list_fields(auto& io, Is<ShardUsage> auto& m) {
  io(m.keys, m.bytes, m.backed_up_ms, m.live_bytes, m.allocated_bytes, m.log_bytes, m.is_compacting);
}

void list_fields(auto& io, Is<LockedKeys> auto& m) { io(wire_name(m.home), m.keys, m.oldest_ms); }

void list_fields(auto& io, Is<TransactionStatus> auto& m) {
  io(m.commits, m.restarts, m.pending, at_most(m.locked, kMaxStatusMembers));
}

void list_fields(auto& io, Is<KeyLeaseStatus> auto& m) { io(m.leases, m.attached_keys, m.expired); }

void list_fields(auto& io, Is<QuotaStatus> auto& m) {
  const std::size_t count = io.varying_array(m.evicts_new_keys ? 12 : 11);
  io.elements(at_most(m.prefix, kMaxKeyBytes), m.max_bytes, m.evicts, m.bytes, m.keys, m.evictable_bytes,
              m.is_counted, m.is_fresh, m.refused_writes, m.evicted_keys, m.is_refusing);
  if (count == 12) io.elements(m.evicts_new_keys);
  io.require(count == (m.evicts_new_keys ? 12U : 11U));
}

void list_fields(auto& io, Is<ThreadStatus> auto& m) {
  io(m.cpu_ms, m.busy_ms, m.requests, m.queued_calls, m.shards, m.primaries);
}

void list_fields(auto& io, Is<NodeThreads> auto& m) {
  io(at_most(m.each, kAnyCount), text_of_at_most(m.advice, kMaxRequestBytes));
}

void list_fields(auto& io, Is<HealTask> auto& m) {
  io(at_most(m.subject, HealSubject::move), at_most(m.state, HealState::blocked), wire_name(m.shard),
     wire_name(m.node), wire_name(m.target), m.due_ms, text_of_at_most(m.reason, kMaxRequestBytes));
}

void list_fields(auto& io, Is<HealStatus> auto& m) {
  io(at_most(m.tasks, kAnyCount), m.pause_left_ms, m.stand_ins_added, m.stand_ins_removed, m.seats_moved,
     m.primaries_moved);
}

void list_fields(auto& io, Is<KeeperStatus> auto& m) { io(wire_name(m.node), m.reached, m.silent_ms); }

void list_fields(auto& io, Is<TrustStatus> auto& m) {
  io(texts_of_at_most(m.node_keys, kAnyCount, kCurveKeyBytes), m.renewal_due);
}

void list_fields(auto& io, Is<SecurityStatus> auto& m) {
  const std::size_t count = io.varying_array(m.trust ? 6 : 5);
  io.require(count == 5 || count == 6);
  io.elements(wire_name(m.mode), texts_of_at_most(m.open_ports, rpc::kNodeAddresses, kMaxWireNameBytes),
              m.certificate_expires, at_most(m.certificate_pem, kMaxRequestBytes),
              texts_of_at_most(m.problems, kAnyCount, kMaxRequestBytes));
  if (count == 6) io.elements(present(m.trust));
}

void list_fields(auto& io, Is<AdviceStep> auto& m) {
  io(text_of_at_most(m.text, kMaxRequestBytes), texts_of_at_most(m.arguments, kAnyCount, kMaxWireNameBytes),
     text_of_at_most(m.local_command, kMaxRequestBytes), m.may_lose_data);
}

void list_fields(auto& io, Is<Explanation> auto& m) {
  io(text_of_at_most(m.what, kMaxRequestBytes), texts_of_at_most(m.details, kAnyCount, kMaxRequestBytes),
     at_most(m.advice, kAnyCount));
}

/// An array of `fields`, and then the explanation if there is one.
void list_explained(auto& io, auto& explanation, auto&&... fields) {
  constexpr std::size_t kCount = sizeof...(fields);
  const std::size_t count = io.varying_array(explanation ? kCount + 1 : kCount);
  io.require(count == kCount || count == kCount + 1);
  io.elements(fields...);
  if (count > kCount) io.elements(present(explanation));
}

void list_fields(auto& io, Is<NodeCondition> auto& m) {
  list_explained(io, m.explanation, wire_name(m.code), wire_name(m.shard),
                 text_of_at_most(m.subject, kMaxRequestBytes), text_of_at_most(m.text, kMaxRequestBytes));
}

void list_fields(auto& io, Is<SickReplica> auto& m) {
  list_explained(io, m.explanation, wire_name(m.node), text_of_at_most(m.text, kMaxRequestBytes), m.is_slow);
}

void list_fields(auto& io, Is<CopyProblem> auto& m) {
  list_explained(io, m.explanation, text_of_at_most(m.own, kMaxRequestBytes), at_most(m.replicas, kAnyCount),
                 m.is_repair_blocked, m.lacks_room_for_repair, m.cannot_set_aside, m.hears_no_primary);
}

void list_fields(auto& io, Is<NodeStatus> auto& m) {
  const bool has_transactions = std::ranges::any_of(
      m.members, [](const MemberStatus& member) { return member.transactions != TransactionStatus{}; });
  const bool has_leases = std::ranges::any_of(
      m.members, [](const MemberStatus& member) { return member.key_leases != KeyLeaseStatus{}; });
  const std::size_t with_members = has_leases ? 13 : has_transactions ? 12 : 11;
  const std::size_t with_disk = m.healing             ? (m.conditions ? 19 : 17)
                                : m.threads           ? 16
                                : !m.quotas.empty()   ? 15
                                : !m.problems.empty() ? 14
                                                      : with_members;
  const std::size_t count = io.varying_array(!m.security ? 8 : m.disk ? with_disk : m.usage ? 10 : 9);
  io.require((count >= 8 && count <= 17) || count == 19);
  io.elements(wire_name(m.node), wire_name(m.version), m.topology_version, m.topology_change, m.ready,
              m.isolated, at_most(m.keepers, kMaxStatusKeepers), at_most(m.members, kMaxStatusMembers));
  if (count >= 9) io.elements(present(m.security));
  if (count >= 10) {
    // Before the disk's health, an empty array stands for no usage.
    const std::size_t usage_count = io.varying_array(m.usage ? 9 : 0);
    io.require(usage_count == 9 || (usage_count == 0 && count >= 11));
    if (usage_count != 0) list_usage(io, present(m.usage), m.members);
  }
  if (count >= 11) list_disk(io, present(m.disk), m.members, m.health);
  if (count < 12) return;
  io.array(m.members.size());
  for (auto& member : m.members) io.elements(member.transactions);
  if (count < 13) return;
  io.array(m.members.size());
  for (auto& member : m.members) io.elements(member.key_leases);
  if (count >= 14) io.elements(texts_of_at_most(m.problems, kAnyCount, kMaxRequestBytes));
  if (count >= 15) io.elements(at_most(m.quotas, kAnyCount));
  if (count == 16) io.elements(present(m.threads));
  if (count < 17) return;
  list_optional(io, m.threads);
  io.elements(present(m.healing));
  if (count < 19) return;
  io.elements(at_most(present(m.conditions), kAnyCount));
  io.array(m.members.size());
  for (auto& member : m.members) list_optional(io, member.problem_parts);
}

void rpc::pack_status(Packer& out, const NodeStatus& status) { FieldWriter(out).elements(status); }

NodeStatus rpc::read_status(Unpacker& in) { return read_fields<NodeStatus>(in); }

}  // namespace dkv
