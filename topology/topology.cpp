#include "topology/topology.hpp"

#include <algorithm>
#include <xxhash.h>

#include "messages/lease.hpp"
#include "messages/reserved/keys.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// Of items ordered by id.
template <class Item, class Id>
const Item* find_by_id(const std::vector<Item>& items, Id id) {
  const auto found = std::lower_bound(items.begin(), items.end(), id,
                                      [](const Item& item, Id wanted) { return item.id < wanted; });
  return found != items.end() && found->id == id ? &*found : nullptr;
}

template <class Item>
const Item* find_by_name(const std::vector<Item>& items, std::string_view name) {
  const auto found =
      std::find_if(items.begin(), items.end(), [name](const Item& item) { return item.name == name; });
  return found != items.end() ? &*found : nullptr;
}

std::string_view hash_part(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return key;
  const std::size_t close = key.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

}  // namespace

const char* name_of(StoreKind kind) { return kind == StoreKind::memory ? "memory" : "lmdb"; }

const char* name_of(Failover failover) { return failover == Failover::fast ? "fast" : "standard"; }

const NodeInfo* Topology::find_node(NodeId node) const { return find_by_id(nodes, node); }
const NodeInfo* Topology::find_node(std::string_view node) const { return find_by_name(nodes, node); }
const ShardInfo* Topology::find_shard(ShardId shard) const { return find_by_id(shards, shard); }
const ShardInfo* Topology::find_shard(std::string_view shard) const { return find_by_name(shards, shard); }

ShardId Topology::owner_of(std::string_view key) const { return slots[slot_of_record(key).value]; }

bool is_member(const ShardInfo& shard, NodeId node) {
  return shard.primary == node || contains(shard.replicas, node);
}

[[gnu::flatten]] SlotId slot_of(std::string_view key) {
  if (const auto lease = is_reserved(key) ? lease_in(key) : std::nullopt) return lease->slot;
  const std::string_view part = hash_part(key);
  return SlotId{static_cast<std::uint16_t>(XXH3_64bits(part.data(), part.size()) % kSlotCount)};
}

std::optional<SlotId> slot_of_prefix(std::string_view prefix) {
  return hash_part(prefix).size() < prefix.size() ? std::optional(slot_of(prefix)) : std::nullopt;
}

std::string key_in_durable_slot(const Topology& topology, std::uint64_t random) {
  constexpr int kMaxTries = 4096;  // a cluster may have no durable shard
  for (int tries = 1;; ++tries) {
    std::string key = std::to_string(random++);
    const ShardInfo* shard = topology.find_shard(topology.owner_of(key));
    if (shard == nullptr || shard->store == StoreKind::lmdb || tries == kMaxTries) return key;
  }
}

SlotId slot_of_record(std::string_view key) {
  return is_reserved(key) ? SlotId{record_slot(key)} : slot_of(key);
}

}  // namespace dkv
