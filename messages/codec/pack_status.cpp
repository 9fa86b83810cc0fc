#include "messages/codec/pack_status.hpp"

#include <algorithm>

#include "messages/codec/pack_operation.hpp"
#include "messages/limits.hpp"
#include "messages/rpc.hpp"

namespace dkv::rpc {

namespace {

constexpr std::size_t kMaxMembers = 4096;
constexpr std::size_t kMaxKeepers = 16;
constexpr std::size_t kMaxLatencyBuckets = 64;

void pack_replica(Packer& out, const ReplicaStatus& replica) {
  out.array(7).text(replica.node).boolean(replica.in_sync).boolean(replica.counted);
  out.boolean(replica.heard).uint(replica.durable.value);
  out.uint(replica.lag_events).uint(replica.silent_ms);
}

ReplicaStatus read_replica(Unpacker& in) {
  ReplicaStatus replica;
  in.array(7);
  replica.node = std::string(in.bytes(kMaxWireNameBytes));
  replica.in_sync = in.boolean();
  replica.counted = in.boolean();
  replica.heard = in.boolean();
  replica.durable = Seq{in.uint()};
  replica.lag_events = in.uint();
  replica.silent_ms = in.uint();
  return replica;
}

void pack_member(Packer& out, const MemberStatus& member) {
  out.array(19)
      .uint(member.shard.value)
      .text(member.shard_name)
      .boolean(member.primary)
      .boolean(member.ready);
  out.text(member.state).text(member.problem).uint(member.epoch.value).uint(member.head.value);
  out.uint(member.durable.value).uint(member.commit.value).uint(member.applied.value);
  out.uint(member.lag_events)
      .uint(member.gaps_repaired)
      .uint(member.copied_records)
      .uint(member.copied_bytes);
  out.boolean(member.is_volatile).boolean(member.leased).uint(member.lease_ms);
  out.array(member.replicas.size());
  for (const ReplicaStatus& replica : member.replicas) pack_replica(out, replica);
}

MemberStatus read_member(Unpacker& in) {
  MemberStatus member;
  in.array(19);
  member.shard = ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  member.shard_name = std::string(in.bytes(kMaxWireNameBytes));
  member.primary = in.boolean();
  member.ready = in.boolean();
  member.state = std::string(in.bytes(kMaxWireNameBytes));
  member.problem = std::string(in.bytes(kMaxRequestBytes));
  member.epoch = Epoch{in.uint()};
  member.head = Seq{in.uint()};
  member.durable = Seq{in.uint()};
  member.commit = Seq{in.uint()};
  member.applied = Seq{in.uint()};
  member.lag_events = in.uint();
  member.gaps_repaired = in.uint();
  member.copied_records = in.uint();
  member.copied_bytes = in.uint();
  member.is_volatile = in.boolean();
  member.leased = in.boolean();
  member.lease_ms = in.uint();
  const std::size_t replicas = in.array();
  for (std::size_t i = 0; i < replicas && in.ok(); ++i) member.replicas.push_back(read_replica(in));
  return member;
}

void pack_usage(Packer& out, const NodeUsage& usage, const std::vector<MemberStatus>& members) {
  out.array(9).uint(usage.uptime_ms).uint(usage.reads).uint(usage.writes).uint(usage.errors);
  out.array(usage.latency.size());
  for (const std::uint64_t requests : usage.latency) out.uint(requests);
  out.array(members.size());
  for (const MemberStatus& member : members) {
    const ShardUsage& shard = member.usage;
    out.array(7).uint(shard.keys).uint(shard.bytes).uint(shard.backed_up_ms);
    out.uint(shard.live_bytes).uint(shard.allocated_bytes).uint(shard.log_bytes).boolean(shard.is_compacting);
  }
  out.uint(usage.memory_budget).uint(usage.memory_used).boolean(usage.is_exposed);
}

/// `may_be_empty`: an empty array stands for no usage.
void read_usage(Unpacker& in, NodeStatus& status, bool may_be_empty) {
  const std::size_t fields = in.array();
  if (fields == 0 && may_be_empty) return;
  if (fields != 9) in.fail();
  NodeUsage& usage = status.usage.emplace();
  usage.uptime_ms = in.uint();
  usage.reads = in.uint();
  usage.writes = in.uint();
  usage.errors = in.uint();
  const std::size_t buckets = in.array();
  if (buckets > kMaxLatencyBuckets) in.fail();
  for (std::size_t i = 0; i < buckets && in.ok(); ++i) usage.latency.push_back(in.uint());
  in.array(status.members.size());
  for (MemberStatus& member : status.members) {
    in.array(7);
    member.usage.keys = in.uint();
    member.usage.bytes = in.uint();
    member.usage.backed_up_ms = in.uint();
    member.usage.live_bytes = in.uint();
    member.usage.allocated_bytes = in.uint();
    member.usage.log_bytes = in.uint();
    member.usage.is_compacting = in.boolean();
  }
  usage.memory_budget = in.uint();
  usage.memory_used = in.uint();
  usage.is_exposed = in.boolean();
}

void pack_disk(Packer& out, const DiskHealth& disk, const std::vector<MemberStatus>& members) {
  out.array(4).uint(disk.recent_repairs).boolean(disk.is_failing).uint(disk.scrub_interval_ms);
  out.array(members.size());
  for (const MemberStatus& member : members) out.array(2).text(member.damage).uint(member.scrubbed_ms);
}

void read_disk(Unpacker& in, NodeStatus& status) {
  DiskHealth& disk = status.disk.emplace();
  in.array(4);
  disk.recent_repairs = in.uint();
  disk.is_failing = in.boolean();
  disk.scrub_interval_ms = in.uint();
  in.array(status.members.size());
  for (MemberStatus& member : status.members) {
    in.array(2);
    member.damage = std::string(in.bytes(kMaxRequestBytes));
    member.scrubbed_ms = in.uint();
  }
}

KeeperStatus read_keeper(Unpacker& in) {
  KeeperStatus keeper;
  in.array(3);
  keeper.node = std::string(in.bytes(kMaxWireNameBytes));
  keeper.reached = in.boolean();
  keeper.silent_ms = in.uint();
  return keeper;
}

void pack_trust(Packer& out, const TrustStatus& trust) {
  out.array(2).array(trust.node_keys.size());
  for (const std::string& key : trust.node_keys) out.text(key);
  out.uint(static_cast<std::uint64_t>(std::max<std::int64_t>(trust.renewal_due, 0)));
}

TrustStatus read_trust(Unpacker& in) {
  TrustStatus trust;
  in.array(2);
  const std::size_t keys = in.array();
  for (std::size_t i = 0; i < keys && in.ok(); ++i) trust.node_keys.emplace_back(in.bytes(kCurveKeyBytes));
  trust.renewal_due = static_cast<std::int64_t>(in.uint(INT64_MAX));
  return trust;
}

SecurityStatus read_security(Unpacker& in) {
  SecurityStatus security;
  const std::size_t fields = in.array();
  if (fields != 5 && fields != 6) in.fail();
  security.mode = std::string(in.bytes(kMaxWireNameBytes));
  const std::size_t ports = in.array();
  if (ports > kNodeAddresses) in.fail();
  for (std::size_t i = 0; i < ports && in.ok(); ++i)
    security.open_ports.emplace_back(in.bytes(kMaxWireNameBytes));
  security.certificate_expires = static_cast<std::int64_t>(in.uint(INT64_MAX));
  security.certificate_pem = std::string(in.bytes(kMaxRequestBytes));
  const std::size_t problems = in.array();
  for (std::size_t i = 0; i < problems && in.ok(); ++i)
    security.problems.emplace_back(in.bytes(kMaxRequestBytes));
  if (fields == 6) security.trust = read_trust(in);
  return security;
}

}  // namespace

void pack_status(Packer& out, const NodeStatus& status) {
  out.array(!status.security ? 8 : status.disk ? 11 : status.usage ? 10 : 9);
  out.text(status.node).text(status.version).uint(status.topology_version);
  out.uint(status.topology_change).boolean(status.ready).boolean(status.isolated);
  out.array(status.keepers.size());
  for (const KeeperStatus& keeper : status.keepers)
    out.array(3).text(keeper.node).boolean(keeper.reached).uint(keeper.silent_ms);
  out.array(status.members.size());
  for (const MemberStatus& member : status.members) pack_member(out, member);
  if (!status.security) return;
  out.array(status.security->trust ? 6 : 5);
  out.text(status.security->mode).array(status.security->open_ports.size());
  for (const std::string& port : status.security->open_ports) out.text(port);
  out.uint(static_cast<std::uint64_t>(std::max<std::int64_t>(status.security->certificate_expires, 0)));
  out.bytes(status.security->certificate_pem).array(status.security->problems.size());
  for (const std::string& problem : status.security->problems) out.text(problem);
  if (status.security->trust) pack_trust(out, *status.security->trust);
  if (status.usage) pack_usage(out, *status.usage, status.members);
  if (!status.disk) return;
  if (!status.usage) out.array(0);
  pack_disk(out, *status.disk, status.members);
}

NodeStatus read_status(Unpacker& in) {
  NodeStatus status;
  const std::size_t fields = in.array();
  if (fields < 8 || fields > 11) in.fail();
  status.node = std::string(in.bytes(kMaxWireNameBytes));
  status.version = std::string(in.bytes(kMaxWireNameBytes));
  status.topology_version = in.uint();
  status.topology_change = in.uint();
  status.ready = in.boolean();
  status.isolated = in.boolean();
  const std::size_t keepers = in.array();
  if (keepers > kMaxKeepers) in.fail();
  for (std::size_t i = 0; i < keepers && in.ok(); ++i) status.keepers.push_back(read_keeper(in));
  const std::size_t members = in.array();
  for (std::size_t i = 0; i < members && i < kMaxMembers && in.ok(); ++i)
    status.members.push_back(read_member(in));
  if (fields >= 9) status.security = read_security(in);
  if (fields >= 10) read_usage(in, status, fields == 11);
  if (fields == 11) read_disk(in, status);
  return status;
}

}  // namespace dkv::rpc
