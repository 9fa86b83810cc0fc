#include "topology/codec.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <xxhash.h>

#include "messages/codec/fields.hpp"
#include "messages/limits.hpp"
#include "topology/check.hpp"
#include "topology/last_moves.hpp"
#include "topology/removed_nodes.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

constexpr std::uint64_t kFormatVersion = 2;
/// With a layout or a placement that a command has changed.
constexpr std::uint64_t kChangedFormat = 3;
/// The same, with users.
constexpr std::uint64_t kUsersFormat = 4;
/// With zones or min_in_sync, from a command or from the file.
constexpr std::uint64_t kExtendedFormat = 5;
/// With transactions.
constexpr std::uint64_t kTransactionsFormat = 6;
/// With the rules for sick machines, and quotas.
constexpr std::uint64_t kResilienceFormat = 7;
/// With each shard's cut, healing, and tokens that expire.
constexpr std::uint64_t kFormat8 = 8;
/// With the name of the history.
constexpr std::uint64_t kFormat9 = 9;
/// Of formats 2 to 9, without the optional last field of the first and the last.
constexpr std::array<std::size_t, 8> kFieldsOfFormats{9, 13, 14, 16, 16, 19, 23, 26};
/// What the cluster's id is made of.
constexpr std::uint64_t kIdentityFormat = 1;
constexpr std::size_t kMaxHealingTokens = 8 + kMaxNodes + kMaxShards * (4 + 3 * (kMaxReplicas + 1));
constexpr std::size_t kMaxUserTokens = 7 + 3 * kMaxGrants;
/// What the largest valid topology unpacks to, value by value: it bounds the memory of hostile input.
constexpr std::size_t kMaxTokens = 32 + kMaxNodes * 10 + kMaxHealingTokens + 2 + kMaxRemovedNodes +
                                   kMaxLastMoves * (9 + 5 * kMaxReplicas) +
                                   kMaxShards * (14 + 2 * kMaxReplicas + 3 * (kMaxReplicas + 1)) + 5 * 4 +
                                   2 * kSlotCount * 4 + 1 + kMaxUsers * kMaxUserTokens + 1 + kMaxQuotas * 4;

/// The fields that a shard's encoding and the cluster's id share.
void list_members(auto& io, Is<ShardInfo> auto& m) {
  io.elements(m.id, text_of_at_most(m.name, kMaxNameBytes), at_most(m.weight, UINT32_MAX), m.primary,
              at_most(m.replicas, kMaxReplicas), at_most(m.in_sync, kMaxReplicas));
}

void pack_shard_identity(FieldWriter& io, const ShardInfo& shard) {
  const bool names_store = shard.store != StoreKind::lmdb;
  io.array(names_store ? 7 : 6);
  list_members(io, shard);
  if (names_store) io.elements(at_most(shard.store, StoreKind::memory));
}

/// The last field, and only where it is not the usual one.
bool names_failover(const Topology& topology) { return topology.failover != Failover::standard; }

void list_slots(FieldWriter& io, const SlotMap& slots) {
  std::vector<std::uint64_t> firsts;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (slot == 0 || slots[slot] != slots[slot - 1]) firsts.push_back(slot);
  }
  io.array(firsts.size());
  for (std::size_t i = 0; i < firsts.size(); ++i) {
    const std::uint64_t next = i + 1 < firsts.size() ? firsts[i + 1] : kSlotCount;
    io(firsts[i], next - 1, slots[firsts[i]]);
  }
}

/// The ranges follow one another without a gap, from slot 0 to the last, and none could be joined with
/// the one before it: one map has one encoding.
void list_slots(FieldReader& io, SlotMap& slots) {
  std::size_t slot = 0;
  ShardId before;
  for (std::size_t ranges = io.varying_array(); ranges > 0; --ranges) {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    ShardId owner;
    io(first, at_most(last, kSlotCount - 1), owner);
    if (first != slot || last < first || owner == before) return io.require(false);
    for (; slot <= last; ++slot) slots[slot] = owner;
    before = owner;
  }
  io.require(slot == kSlotCount);
}

void list_placement(auto& io, Is<Topology> auto& m) {
  const std::size_t fields = m.format_9 ? 6 : 5;
  const std::size_t count = io.varying_array(m.placement == 0 ? 0 : fields);
  if (count == 0) return;
  io.elements(m.placement, m.last_shard, at_most(m.move_rate, kAnyMoveRate));
  list_slots(io, m.goal);
  io.array(m.shards.size());
  for (auto& shard : m.shards) io(shard.since, shard.gained, shard.gained_from, shard.gained_upto);
  if (m.format_9) io.elements(at_most(m.last_moves, kMaxLastMoves));
  io.require(count == fields && m.placement != 0);
}

/// What follows the format's number.
void list_topology(auto& io, Is<Topology> auto& m, std::uint64_t format, bool has_optional) {
  const bool has_failover = format != kFormatVersion || has_optional;
  io.elements(m.version, m.change, m.id, text_of_at_most(m.name, kMaxNameBytes), at_most(m.nodes, kMaxNodes),
              at_most(m.shards, kMaxShards), at_most(m.keepers, kMaxKeepers));
  list_slots(io, m.slots);
  if (has_failover) io.elements(at_most(m.failover, Failover::fast));
  if (format < kChangedFormat) return io.require(has_failover == names_failover(m));
  io.elements(m.layout, at_most(m.leaving, kMaxNodes));
  list_placement(io, m);
  if (format >= kUsersFormat) io.elements(at_most(m.users, kMaxUsers));
  if (format < kExtendedFormat) return;
  io.elements(at_most(m.min_in_sync, UINT32_MAX));
  io.array(m.nodes.size());
  for (auto& node : m.nodes) io.elements(text_of_at_most(node.zone, kMaxNameBytes));
  if (format < kResilienceFormat) return;
  io.elements(m.allows_one_copy);
  io.array(m.shards.size());
  for (auto& shard : m.shards) io.elements(shard.writes_alone);
  io.elements(at_most(m.quotas, kMaxQuotas));
  if (format < kFormat8) return;
  io.array(m.shards.size());
  for (auto& shard : m.shards) io.elements(shard.cut);
  io.elements(m.is_rebuilt);
  io(m.healing.after_ms, m.healing.pause_ms, m.healing.paused_in, at_most(m.drained, kMaxNodes));
  io.array(m.shards.size());
  for (auto& shard : m.shards) io(shard.home, at_most(shard.stand_ins, kMaxReplicas));
  if (format < kFormat9) return;
  io.elements(m.history);
  io.array(m.shards.size());
  for (auto& shard : m.shards) io.elements(at_most(shard.new_copies, kMaxReplicas + 1));
  io.elements(m.compression);
  if (has_optional) io.elements(at_most(m.removed_nodes, kMaxRemovedNodes));
  io.require(has_optional != m.removed_nodes.empty());
}

std::uint64_t format_of(const Topology& topology) {
  if (topology.format_9) return kFormat9;
  if (topology.format_8) return kFormat8;
  if (topology.resilience) return kResilienceFormat;
  if (topology.transactions) return kTransactionsFormat;
  if (topology.min_in_sync > 1 || has_zones(topology)) return kExtendedFormat;
  if (!topology.users.empty()) return kUsersFormat;
  return topology.is_changed() ? kChangedFormat : kFormatVersion;
}

std::size_t fields_of(std::uint64_t format) { return kFieldsOfFormats.at(format - kFormatVersion); }

Error malformed() { return Error{Errc::bad_request, "topology: invalid encoding"}; }

}  // namespace

void list_fields(auto& io, Is<NodeInfo> auto& m) {
  const auto endpoint = [](auto& field) { return text_of_at_most(field, kMaxEndpointBytes); };
  io(m.id, text_of_at_most(m.name, kMaxNameBytes), endpoint(m.http), endpoint(m.rpc), endpoint(m.events),
     endpoint(m.peer), endpoint(m.watch));
}

void list_fields(auto& io, Is<MemberFolder> auto& m) { io(m.node, m.incarnation); }

void list_fields(auto& io, Is<StandIn> auto& m) { io(m.node, m.original, m.is_move); }

void list_fields(auto& io, Is<ShardInfo> auto& m) {
  io.array(10);
  list_members(io, m);
  io.elements(at_most(m.store, StoreKind::memory), m.epoch, m.change, at_most(m.folders, kMaxReplicas + 1));
}

void list_fields(auto& io, Is<LastMove::EarlierHolder> auto& m) { io(m.node, m.at); }

void list_fields(auto& io, Is<LastMove> auto& m) {
  const auto fields = [&]() -> std::size_t {
    if (m.holders.empty()) return 5;
    return m.earlier_holders.empty() ? 6 : 7;
  };
  const std::size_t count = io.varying_array(fields());
  io.elements(m.shard, m.at, m.gained, at_most(m.epochs, EpochList::kMaxRecentBytes));
  if (count >= 6) io.elements(at_most(m.holders, kMaxReplicas + 1));
  if (count == 7) io.elements(at_most(m.earlier_holders, kMaxReplicas));
  io.require(count == fields());
}

void list_fields(auto& io, Is<Keeper> auto& m) { io(m.node, m.incarnation, m.since); }

namespace {
std::string encode_in_format(const Topology& topology, std::uint64_t format) {
  std::string bytes;
  Packer out(bytes);
  const bool has_optional = format == kFormatVersion ? names_failover(topology)
                                                     : format == kFormat9 && !topology.removed_nodes.empty();
  out.array(fields_of(format) + (has_optional ? 1 : 0)).uint(format);
  FieldWriter writer(out);
  list_topology(writer, topology, format, has_optional);
  return bytes;
}
}  // namespace

std::string encode(const Topology& topology) { return encode_in_format(topology, format_of(topology)); }

std::string encode_for_clients(const Topology& topology) {
  Topology told = topology;
  for (ShardInfo& shard : told.shards) shard.weight = std::max(shard.weight, 1U);  // what clients expect
  return encode_in_format(told, kFormatVersion);
}

std::uint64_t cluster_id_of(Topology topology) {
  for (NodeInfo& node : topology.nodes) {
    for (std::string* endpoint : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
      endpoint->clear();
    }
  }
  std::string bytes;
  Packer out(bytes);
  const bool names_minimum = topology.min_in_sync > 1;
  out.array(8U + (names_failover(topology) ? 1U : 0U) + (names_minimum ? 1U : 0U))
      .uint(kIdentityFormat)
      .uint(topology.version)
      .uint(0)
      .text(topology.name);
  FieldWriter writer(out);
  writer.elements(at_most(std::as_const(topology.nodes), kMaxNodes));
  out.array(topology.shards.size());
  for (const ShardInfo& shard : topology.shards) pack_shard_identity(writer, shard);
  out.array(topology.keepers.size());
  for (const Keeper& keeper : topology.keepers) out.uint(keeper.node.value);
  list_slots(writer, topology.slots);
  if (names_failover(topology)) out.uint(static_cast<std::uint64_t>(topology.failover));
  if (names_minimum) out.array(1).uint(topology.min_in_sync);
  return XXH3_64bits(bytes.data(), bytes.size());
}

Result<Topology> decode_topology(std::string_view bytes) {
  Unpacker in;
  if (bytes.size() > kMaxTopologyBytes || !in.parse(bytes, kMaxTokens)) return malformed();
  const std::size_t fields = in.array();
  const std::uint64_t format = in.uint();
  if (!in.ok()) return malformed();
  if (format < kFormatVersion || format > kFormat9) {
    return Error{Errc::wrong_version, "topology format " + std::to_string(format) +
                                          " is not supported; this release reads formats 2 to " +
                                          std::to_string(kFormat9)};
  }
  const bool has_optional =
      (format == kFormatVersion || format == kFormat9) && fields == fields_of(format) + 1;
  if (fields != fields_of(format) && !has_optional) return malformed();

  Topology topology;
  topology.transactions = format >= kTransactionsFormat;
  topology.resilience = format >= kResilienceFormat;
  topology.format_8 = format >= kFormat8;
  topology.format_9 = format >= kFormat9;
  FieldReader reader(in);
  list_topology(reader, topology, format, has_optional);
  if (!in.done() || format != format_of(topology)) return malformed();  // one topology has one encoding
  if (const Result<void> valid = check(topology); !valid) return valid.error();
  return topology;
}

Result<Topology> decode_topology(std::string_view bytes, std::uint64_t site) {
  auto topology = decode_topology(bytes);
  if (topology) topology->site = site;
  return topology;
}

}  // namespace dkv
