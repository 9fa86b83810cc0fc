#include "gateway/common/json/cluster_json.hpp"

#include <cinttypes>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "gateway/common/json/json.hpp"
#include "gateway/text/json_bytes.hpp"
#include "topology/placement.hpp"

namespace dkv::http {

namespace {

using Json = nlohmann::ordered_json;

/// A cluster's or a change's, as node.json writes it: 16 hex digits in a string. A JSON number over 2^53 is
/// rounded by JavaScript and by all else that reads numbers as doubles.
std::string hex_id(std::uint64_t id) {
  char digits[17];
  std::snprintf(digits, sizeof digits, "%016" PRIx64, id);
  return digits;
}

Json replica_json(const ReplicaStatus& replica) {
  return {
      {"node", replica.node},          {"in_sync", replica.in_sync},       {"counted", replica.counted},
      {"heard", replica.heard},        {"durable", replica.durable.value}, {"lag_events", replica.lag_events},
      {"silent_ms", replica.silent_ms}};
}

Json member_json(const MemberStatus& member) {
  Json json = {{"shard", member.shard_name},
               {"shard_id", member.shard.value},
               {"role", member.primary ? "primary" : "replica"},
               {"ready", member.ready},
               {"state", member.state},
               {"problem", member.problem},
               {"epoch", member.epoch.value},
               {"head", member.head.value},
               {"durable", member.durable.value},
               {"commit", member.commit.value},
               {"applied", member.applied.value},
               {"lag_events", member.lag_events},
               {"gaps_repaired", member.gaps_repaired},
               {"copied_records", member.copied_records},
               {"copied_bytes", member.copied_bytes},
               {"volatile", member.is_volatile},
               {"leased", member.leased},
               {"lease_ms", member.lease_ms},
               {"replicas", Json::array()}};
  for (const auto& replica : member.replicas) json["replicas"].push_back(replica_json(replica));
  json["transactions"] = transactions_json(member.transactions);
  json["leases"] = leases_json(member.key_leases);
  if (!member.damage.empty()) json["damage"] = member.damage;
  if (member.scrubbed_ms != 0) json["scrubbed_ms"] = member.scrubbed_ms;
  if (const ShardUsage& usage = member.usage; usage.allocated_bytes != 0) {
    json["disk"] = {{"live_bytes", usage.live_bytes},
                    {"allocated_bytes", usage.allocated_bytes},
                    {"log_bytes", usage.log_bytes},
                    {"compacting", usage.is_compacting}};
  }
  return json;
}

std::string why_not_ready(const NodeStatus& status) {
  std::string why;
  for (const auto& member : status.members) {
    if (member.ready) continue;
    why += (why.empty() ? "" : "; ") + std::string("shard ") + member.shard_name +
           (member.primary ? " (primary): " : " (replica): ") + member.state;
    if (!member.problem.empty()) why += ", " + member.problem;
  }
  return why.empty() ? "the node has no current topology yet" : why;
}

std::string name_of_node(const Topology& topology, NodeId id) {
  const auto* node = topology.find_node(id);
  return node ? node->name : std::to_string(id.value);
}

Json names(const Topology& topology, const std::vector<NodeId>& ids) {
  Json list = Json::array();
  for (const auto id : ids) list.push_back(name_of_node(topology, id));
  return list;
}

Json keeper_names(const Topology& topology) {
  std::vector<NodeId> nodes;
  nodes.reserve(topology.keepers.size());
  for (const Keeper& keeper : topology.keepers) nodes.push_back(keeper.node);
  return names(topology, nodes);
}

/// [[first, last], …] in order.
Json slot_ranges(const Topology& topology, ShardId shard) {
  Json ranges = Json::array();
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology.slots[slot] != shard) continue;
    const std::size_t first = slot;
    while (slot + 1 < kSlotCount && topology.slots[slot + 1] == shard) ++slot;
    ranges.push_back(Json::array({first, slot}));
  }
  return ranges;
}

Json shard_json(const Topology& topology, const ShardInfo& shard) {
  const auto count = std::count(topology.slots.begin(), topology.slots.end(), shard.id);
  Json json = {{"id", shard.id.value},
               {"name", shard.name},
               {"weight", shard.weight},
               {"store", name_of(shard.store)},
               {"epoch", shard.epoch.value},
               {"primary", name_of_node(topology, shard.primary)},
               {"replicas", names(topology, shard.replicas)},
               {"in_sync", names(topology, shard.in_sync)},
               {"slot_count", count},
               {"slots", slot_ranges(topology, shard.id)}};
  for (const StandIn& pair : shard.stand_ins)
    json["stand_ins"].push_back(
        {{"node", name_of_node(topology, pair.node)}, {"for", name_of_node(topology, pair.original)}});
  if (shard.home != NodeId{}) json["home"] = name_of_node(topology, shard.home);
  return json;
}

Json move_json(const Topology& topology, const SlotMove& move) {
  return {{"from", topology.find_shard(move.from)->name},
          {"to", topology.find_shard(move.to)->name},
          {"slot_count", move.slots}};
}

Json keeper_folders(const Topology& topology) {
  Json folders = Json::array();
  for (const Keeper& keeper : topology.keepers) {
    if (keeper.incarnation != 0)
      folders.push_back({{"id", hex_id(keeper.incarnation)}, {"since", keeper.since}});
  }
  return folders;
}

Json node_json(const NodeInfo& node) {
  Json json = {{"id", node.id.value},   {"name", node.name}, {"http", node.http},  {"rpc", node.rpc},
               {"events", node.events}, {"peer", node.peer}, {"watch", node.watch}};
  if (!node.zone.empty()) json["zone"] = node.zone;
  return json;
}

Json user_object(const User& user) {
  Json json = {{"name", user.name}, {"role", name_of(user.role)}, {"grants", Json::array()}};
  for (const Grant& grant : user.grants) {
    Json& one = json["grants"].emplace_back(Json::object());
    set_bytes(one, "prefix", grant.prefix);
    one["access"] = name_of(grant.access);
  }
  if (user.expires_at_s != 0) json["expires"] = user.expires_at_s;
  return json;
}

}  // namespace

std::string not_ready_json(const NodeStatus& status) {
  Json json = error_object("unavailable", "not ready: " + why_not_ready(status));
  json["node"] = status.node;
  json["ready"] = false;
  json["not_ready"] = Json::array();
  for (const auto& member : status.members) {
    if (!member.ready) json["not_ready"].push_back(member_json(member));
  }
  return json_text(json);
}

std::string user_json(const User& user) { return json_text(user_object(user)); }

std::string users_json(const std::vector<User>& users) {
  Json json = {{"users", Json::array()}};
  for (const User& user : users) json["users"].push_back(user_object(user));
  return json_text(json);
}

std::string token_json(std::string_view name, std::string_view token, const Error* failure,
                       const std::vector<std::string>& warnings) {
  constexpr const char* kAdvice = ". Keep the token: to retry, send it as the body of the same request";
  Json json = failure ? error_object(name_of(failure->code), failure->message + kAdvice) : Json::object();
  json["name"] = name;
  json["token"] = token;
  if (!warnings.empty()) json["warnings"] = warnings;
  return json_text(json);
}

Json transactions_json(const TransactionStatus& status) {
  Json locked = Json::array();
  for (const LockedKeys& one : status.locked)
    locked.push_back({{"home", one.home}, {"keys", one.keys}, {"oldest_ms", one.oldest_ms}});
  return {{"commits", status.commits},
          {"restarts", status.restarts},
          {"pending", status.pending},
          {"locked", std::move(locked)}};
}

Json leases_json(const KeyLeaseStatus& status) {
  return {{"count", status.leases}, {"attached_keys", status.attached_keys}, {"expired", status.expired}};
}

Json quota_json(const Quota& quota) {
  Json json;
  set_bytes(json, "prefix", quota.prefix);
  json.update({{"max_bytes", quota.max_bytes}, {"evicts", quota.evicts}});
  return json;
}

Json quotas_json(const std::vector<QuotaStatus>& quotas, bool with_counters) {
  Json list = Json::array();
  for (const QuotaStatus& quota : quotas) {
    Json& json = list.emplace_back(quota_json({quota.prefix, quota.max_bytes, quota.evicts}));
    json.update({{"bytes", quota.bytes},
                 {"keys", quota.keys},
                 {"evictable_bytes", quota.evicts ? quota.evictable_bytes : 0},
                 {"counted", quota.is_counted},
                 {"fresh", quota.is_fresh}});
    if (!with_counters) continue;
    json.update({{"refusing", quota.is_refusing},
                 {"refused_writes", quota.refused_writes},
                 {"evicted_keys", quota.evicted_keys},
                 {"evicts_new_keys", quota.evicts_new_keys}});
  }
  return list;
}

std::string status_json(const NodeStatus& status) {
  Json json = {{"node", status.node},
               {"version", status.version},
               {"topology_version", status.topology_version},
               {"topology_change", hex_id(status.topology_change)},
               {"ready", status.ready},
               {"isolated", status.isolated},
               {"keepers", Json::array()},
               {"members", Json::array()}};
  for (const auto& keeper : status.keepers)
    json["keepers"].push_back(
        {{"node", keeper.node}, {"reached", keeper.reached}, {"silent_ms", keeper.silent_ms}});
  for (const auto& member : status.members) json["members"].push_back(member_json(member));
  if (!status.problems.empty()) json["problems"] = status.problems;
  if (!status.quotas.empty()) json["quotas"] = quotas_json(status.quotas, true);
  if (status.disk) {
    json["disk"] = {{"recent_repairs", status.disk->recent_repairs},
                    {"failing", status.disk->is_failing},
                    {"scrub_interval_ms", status.disk->scrub_interval_ms}};
  }
  if (status.security) {
    json["security"] = {{"mode", status.security->mode},
                        {"open_ports", status.security->open_ports},
                        {"certificate_expires", status.security->certificate_expires},
                        {"problems", status.security->problems}};
  }
  return json_text(json, 2);
}

std::string cluster_json(const Topology& topology) {
  Json json = {{"version", topology.version},
               {"id", hex_id(topology.id)},
               {"keeper_folders", keeper_folders(topology)}};
  if (topology.site != 0) json["site"] = hex_id(topology.site);
  for (const NodeInfo& node : topology.nodes) json["nodes"].push_back({{"http", node.http}});
  return json_text(json);
}

std::string topology_json(const Topology& topology) {
  Json json = {{"version", topology.version},
               {"change", hex_id(topology.change)},
               {"id", hex_id(topology.id)},
               {"name", topology.name},
               {"nodes", Json::array()},
               {"shards", Json::array()},
               {"keepers", keeper_names(topology)},
               {"keeper_folders", keeper_folders(topology)},
               {"failover", name_of(topology.failover)},
               {"leaving", names(topology, topology.leaving)},
               {"moves", Json::array()},
               {"move_rate", topology.move_rate}};
  if (topology.site != 0) json["site"] = hex_id(topology.site);
  if (topology.min_in_sync > 1) json["min_in_sync"] = topology.min_in_sync;
  if (topology.compression) json["compression"] = true;
  if (!topology.drained.empty()) json["drained"] = names(topology, topology.drained);
  for (const auto& node : topology.nodes) json["nodes"].push_back(node_json(node));
  for (const auto& shard : topology.shards) json["shards"].push_back(shard_json(topology, shard));
  for (const auto& move : moves_of(topology)) json["moves"].push_back(move_json(topology, move));
  return json_text(json);
}

}  // namespace dkv::http
