#include "topology/check.hpp"

#include <algorithm>
#include <set>
#include <string>

#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"
#include "topology/endpoint.hpp"
#include "topology/placement.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

using Names = std::set<std::string_view>;

Error broken(const std::string& rule) { return Error{Errc::bad_request, "topology: " + rule}; }

Result<void> check_name(const std::string& what, const std::string& name, Names& seen) {
  if (!is_name(name)) return broken(what + " has no valid name");
  if (!seen.insert(name).second) return broken(what + " '" + name + "' appears twice");
  return {};
}

Result<void> check_nodes(const std::vector<NodeInfo>& nodes) {
  if (nodes.empty() || nodes.size() > kMaxNodes) return broken("no nodes, or too many");
  Names names;
  Names endpoints;
  NodeId before;
  for (const NodeInfo& node : nodes) {
    if (node.id <= before) return broken("node ids must be positive and ascending");
    before = node.id;
    if (auto named = check_name("node", node.name, names); !named) return named;
    if (!node.zone.empty() && !is_name(node.zone))
      return broken("node '" + node.name + "' has no valid zone");
    for (const std::string* endpoint : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
      if (!parse_endpoint(*endpoint))
        return broken("node '" + node.name + "' has an endpoint that is not host:port");
      if (!endpoints.insert(*endpoint).second) return broken("endpoint " + *endpoint + " appears twice");
    }
  }
  return {};
}

Result<void> check_members(const Topology& topology, const ShardInfo& shard) {
  const std::string who = "shard '" + shard.name + "'";
  if (shard.replicas.size() > kMaxReplicas) return broken(who + " has too many replicas");
  if (shard.replicas.size() + 1 < topology.min_in_sync)
    return broken(who + " has fewer copies than min_in_sync");
  std::set<NodeId> members{shard.primary};
  for (const NodeId replica : shard.replicas) {
    if (!members.insert(replica).second) return broken(who + " has a node twice");
  }
  for (const NodeId member : members) {
    if (topology.find_node(member) == nullptr) return broken(who + " has an unknown node");
  }
  std::set<NodeId> in_sync;
  for (const NodeId replica : shard.in_sync) {
    const bool known = replica != shard.primary && members.count(replica) == 1;
    if (!known || !in_sync.insert(replica).second)
      return broken(who + " has an unknown or duplicate replica in its in-sync set");
  }
  return {};
}

/// What the register adds to a shard.
Result<void> check_register_part(const Topology& topology, const ShardInfo& shard) {
  const std::string who = "shard '" + shard.name + "'";
  if (shard.epoch.value > topology.version) return broken(who + " has an epoch above the topology's version");
  NodeId before;
  for (const MemberFolder& folder : shard.folders) {
    if (!is_member(shard, folder.node) || folder.node <= before || folder.incarnation == 0)
      return broken(who + " has an invalid or unsorted folder list");
    before = folder.node;
  }
  for (const NodeId node : shard.new_copies) {
    if (!topology.format_9 || !is_member(shard, node)) return broken(who + " has an invalid list of new copies");
  }
  return {};
}

Result<void> check_shards(const Topology& topology) {
  if (topology.shards.empty() || topology.shards.size() > kMaxShards) return broken("no shards, or too many");
  Names names;
  ShardId before;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.id <= before) return broken("shard ids must be positive and ascending");
    before = shard.id;
    if (auto named = check_name("shard", shard.name, names); !named) return named;
    const bool may_be_emptied = topology.placement != 0;
    if (shard.weight < (may_be_emptied ? 0U : 1U) || shard.weight > kMaxWeight)
      return broken("shard '" + shard.name + "' has a weight out of range");
    if (auto members = check_members(topology, shard); !members) return members;
    if (auto added = check_register_part(topology, shard); !added) return added;
  }
  return {};
}

Result<void> check_keepers(const Topology& topology) {
  if (!is_keeper_count(topology.keepers.size())) return broken("the number of keepers must be 1, 3 or 5");
  std::set<NodeId> seen;
  const bool of_the_register = topology.change != 0;
  if (!of_the_register && topology.version != 1) return broken("a version above 1 requires a change id");
  for (const Keeper& keeper : topology.keepers) {
    if (topology.find_node(keeper.node) == nullptr) return broken("a keeper is an unknown node");
    if (!seen.insert(keeper.node).second) return broken("a keeper appears twice");
    if (of_the_register != (keeper.incarnation != 0)) return broken("a keeper's folder is not known");
    if (keeper.since < 1 || keeper.since > topology.version)
      return broken("a keeper's admission version is out of range");
  }
  return {};
}

Result<void> check_users(const Topology& topology) {
  const std::vector<User>& users = topology.users;
  if (!users.empty() && topology.layout == 0) return broken("users require a layout id");
  if (users.size() > kMaxUsers) return broken("a cluster can have at most 1,000 users");
  std::set<std::string_view> secrets;
  std::size_t prefix_bytes = 0;
  for (std::size_t i = 0; i < users.size(); ++i) {
    const User& user = users[i];
    if (!is_name(user.name) || (i > 0 && user.name <= users[i - 1].name))
      return broken("user names must be valid, unique and ordered");
    if (user.token_hash.size() != kTokenHashBytes || user.public_key.size() != kCurveKeyBytes ||
        !secrets.insert(user.token_hash).second || !secrets.insert(user.public_key).second)
      return broken("each user needs a token of its own");
    if (user.expires_at_s != 0 && !topology.format_8) return broken("tokens that expire require format 8");
    if (user.grants.size() > kMaxGrants) return broken("a user can have at most 64 grants");
    for (std::size_t k = 0; k < user.grants.size(); ++k) {
      const std::string& prefix = user.grants[k].prefix;
      if (prefix.size() > kMaxKeyBytes) return broken("a prefix can have at most 480 bytes");
      if (k > 0 && prefix <= user.grants[k - 1].prefix) return broken("grants must be unique and ordered");
      prefix_bytes += prefix.size();
    }
  }
  if (prefix_bytes > kMaxGrantBytes) return broken("the prefixes of all grants can total at most 256 KiB");
  return {};
}

Result<void> check_quotas(const Topology& topology) {
  const std::vector<Quota>& quotas = topology.quotas;
  if (!quotas.empty() && !topology.resilience) return broken("quotas require format 7");
  if (quotas.size() > kMaxQuotas) return broken("a cluster can have at most 256 quotas");
  for (std::size_t i = 0; i < quotas.size(); ++i) {
    if (quotas[i].prefix.size() > kMaxKeyBytes) return broken("a prefix can have at most 480 bytes");
    if (is_reserved(quotas[i].prefix)) return broken("a quota's prefix is reserved for the cluster's own records");
    if (i > 0 && quotas[i].prefix <= quotas[i - 1].prefix) return broken("quotas must be unique and ordered");
    if (quotas[i].max_bytes == 0 || quotas[i].max_bytes > kMaxQuotaBytes)
      return broken("a quota must be at least 1 byte, and below 8 PiB");
  }
  return {};
}

Result<void> check_layout(const Topology& topology) {
  if (topology.change == 0 && topology.layout != 0) return broken("a layout id requires a change id");
  if (topology.layout == 0 && !topology.leaving.empty()) return broken("leaving nodes require a layout id");
  NodeId before;
  for (const NodeId node : topology.leaving) {
    if (node <= before || topology.find_node(node) == nullptr)
      return broken("the leaving nodes are unknown or unsorted");
    before = node;
  }
  return {};
}

Result<void> check_stand_ins(const Topology& topology, const ShardInfo& shard) {
  if (shard.stand_ins.empty() && shard.home == NodeId{}) return {};
  if (!topology.format_8) return broken("stand-ins and homes require format 8");
  if (shard.home != NodeId{} && (shard.home == shard.primary || !is_member(shard, shard.home)))
    return broken("the home of shard '" + shard.name + "' is not one of its replicas");
  std::set<NodeId> paired;
  for (const StandIn& pair : shard.stand_ins) {
    // Format 9: a stand-in that moves shares its original with its successor.
    const StandIn* first = pair_of(shard, pair.original);
    const bool is_successor = topology.format_9 && first != &pair && first->original == pair.original &&
                              !first->is_move && !pair.is_move;
    if (!is_member(shard, pair.node) || !is_member(shard, pair.original) || !paired.insert(pair.node).second ||
        !(paired.insert(pair.original).second || is_successor))
      return broken("shard '" + shard.name + "' has an invalid stand-in");
  }
  return {};
}

Result<void> check_healing(const Topology& topology) {
  if (!topology.format_8 && (topology.healing != HealSettings{} || !topology.drained.empty()))
    return broken("healing and drained nodes require format 8");
  for (const std::uint64_t ms : {topology.healing.after_ms, topology.healing.pause_ms}) {
    if (ms != 0 && (ms < kMinHealMs || ms > kMaxHealMs))
      return broken("a duration of healing must be 1 second to 30 days");
  }
  NodeId before;
  for (const NodeId node : topology.drained) {
    if (node <= before || topology.find_node(node) == nullptr)
      return broken("the drained nodes are unknown or unsorted");
    before = node;
  }
  for (const ShardInfo& shard : topology.shards) {
    if (auto valid = check_stand_ins(topology, shard); !valid) return valid;
  }
  return {};
}

Result<void> check_slots(const Topology& topology) {
  ShardId known;  // neighbours mostly have the same owner
  for (const ShardId owner : topology.slots) {
    if (owner == known && owner != ShardId{}) continue;
    if (topology.find_shard(owner) == nullptr) return broken("a slot has no owner, or an unknown one");
    known = owner;
  }
  return {};
}

/// What the register has once a command has moved slots.
Result<void> check_placement(const Topology& topology) {
  if (topology.placement == 0) {
    const bool has_any =
        topology.goal != SlotMap{} || topology.last_shard != ShardId{} ||
        topology.move_rate != kAnyMoveRate || !topology.last_moves.empty() ||
        std::any_of(topology.shards.begin(), topology.shards.end(),
                    [](const ShardInfo& shard) { return shard.gained != Epoch{} || shard.since != 0; });
    if (has_any) return broken("migration state requires a placement id");
    return {};
  }
  if (topology.change == 0) return broken("a placement id requires a change id");
  if (topology.move_rate > kAnyMoveRate) return broken("the migration limit is out of range");
  if (topology.last_shard < topology.shards.back().id)
    return broken("a shard id exceeds the last assigned id");
  for (const ShardInfo& shard : topology.shards) {
    if (shard.gained > shard.epoch)
      return broken("shard '" + shard.name + "' gained slots in a future epoch");
    if (shard.since > topology.version)
      return broken("shard '" + shard.name + "' was added in a future version");
  }
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology.goal[slot] == topology.slots[slot]) continue;
    const ShardInfo* to = topology.find_shard(topology.goal[slot]);
    if (to == nullptr) return broken("a slot is assigned to an unknown shard");
    if (to->store != topology.find_shard(topology.slots[slot])->store)
      return broken("a slot is assigned to another kind of store");
  }
  return {};
}

}  // namespace

bool is_name(std::string_view text) {
  const auto is_letter_or_digit = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  return !text.empty() && text.size() <= kMaxNameBytes && is_letter_or_digit(text.front()) &&
         std::all_of(text.begin(), text.end(), [&](char c) { return is_letter_or_digit(c) || c == '-'; });
}

bool is_keeper_count(std::size_t count) { return count == 1 || count == 3 || count == 5; }

Result<void> check(const Topology& topology) {
  if (topology.version == 0) return broken("versions begin at 1");
  if (!is_name(topology.name)) return broken("the cluster has no valid name");
  if (topology.min_in_sync == 0) return broken("min_in_sync must be at least 1");
  // Nodes first: what follows looks them up by id, which needs their order.
  if (auto nodes = check_nodes(topology.nodes); !nodes) return nodes;
  if (auto shards = check_shards(topology); !shards) return shards;
  if (auto keepers = check_keepers(topology); !keepers) return keepers;
  if (auto layout = check_layout(topology); !layout) return layout;
  if (auto users = check_users(topology); !users) return users;
  if (auto quotas = check_quotas(topology); !quotas) return quotas;
  if (auto healing = check_healing(topology); !healing) return healing;
  if (auto slots = check_slots(topology); !slots) return slots;
  return check_placement(topology);
}

}  // namespace dkv
