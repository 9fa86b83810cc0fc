// The formats of an encoded topology, as one table. Each format includes the earlier ones. A cluster uses a
// format only once all its nodes can read it. README.md has the grammar, and the steps to add a format.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "messages/compat.hpp"
#include "messages/release_number.hpp"
#include "topology/topology.hpp"
#include "topology/zones.hpp"

namespace dkv {

/// Whether it needs format 5 or later.
inline bool needs_extended_format(const Topology& topology) {
  return topology.transactions || topology.min_in_sync > 1 || has_zones(topology);
}

inline void strip_format_5(Topology& topology) {
  topology.min_in_sync = 1;
  for (NodeInfo& node : topology.nodes) node.zone.clear();
}

inline void strip_format_7(Topology& topology) {
  topology.allows_one_copy = false;
  topology.quotas.clear();
  for (ShardInfo& shard : topology.shards) shard.writes_alone = false;
}

inline void strip_format_8(Topology& topology) {
  topology.is_rebuilt = false;
  topology.healing = {};
  topology.drained.clear();
  for (ShardInfo& shard : topology.shards) {
    shard.cut = {};
    shard.stand_ins.clear();
    shard.home = {};
  }
  for (User& user : topology.users) {
    if (std::exchange(user.expires_at_s, 0) == 0) continue;
    // An older backup would otherwise restore a token that works forever. No token matches these.
    std::ranges::reverse(user.token_hash);
    std::ranges::reverse(user.public_key);
  }
}

inline void strip_format_9(Topology& topology) {
  topology.compression = false;
  topology.last_moves.clear();
  topology.removed_nodes.clear();
  topology.history = 0;
  for (ShardInfo& shard : topology.shards) shard.new_copies.clear();
}

struct TopologyFormat {
  std::uint64_t number;
  std::size_t fields;                          ///< without the optional last field of formats 2 and 9
  void (*strip)(Topology&) = nullptr;          ///< resets the fields that this format adds, if any
  bool rpc::Request::*request_flag = nullptr;  ///< set by a client that can read this format

  // A topology's content selects formats 2 to 5. The later ones must be enabled, and have these too:
  bool Topology::*enabled_flag = nullptr;
  std::uint64_t question = 0;                   ///< asks a node whether it can read this format
  ReleaseNumber release{};                      ///< the first one that can
  std::optional<rpc::ControlAction> command{};  ///< enables it. Format 8 is enabled together with 9
  const char* features = "";                    ///< what the command enables, for messages
};

inline constexpr auto kTopologyFormats = std::to_array<TopologyFormat>({
    {2, 9},
    {3, 13},
    {4, 14},
    {5, 16, strip_format_5, &rpc::Request::reads_extended_format},
    {6, 16, nullptr, &rpc::Request::reads_transactions_format, &Topology::transactions,
     compat::kAsksForTransactions, kReleaseWithTransactions, rpc::ControlAction::enable_transactions,
     "transactions"},
    {7, 19, strip_format_7, &rpc::Request::reads_resilience_format, &Topology::resilience,
     compat::kAsksForResilience, kReleaseWithResilience, rpc::ControlAction::enable_resilience,
     "the resilience rules"},
    {8, 23, strip_format_8, &rpc::Request::reads_format_8, &Topology::format_8, compat::kAsksForFormat8,
     kReleaseWithHealing},
    {9, 26, strip_format_9, &rpc::Request::reads_format_9, &Topology::format_9, compat::kAsksForFormat9,
     kReleaseWithHistories, rpc::ControlAction::enable_all, "the features of 0.5.0"},
});
inline constexpr const TopologyFormat& kNewestTopologyFormat = kTopologyFormats.back();

/// Null if none is enabled.
inline const TopologyFormat* newest_enabled_format(const Topology& topology) {
  const TopologyFormat* newest = nullptr;
  for (const TopologyFormat& format : kTopologyFormats) {
    if (format.enabled_flag != nullptr && topology.*format.enabled_flag) newest = &format;
  }
  return newest;
}

/// Null if `command` is not a form of `enable`.
inline const TopologyFormat* format_enabled_by(rpc::ControlAction command) {
  const auto* format = std::ranges::find(kTopologyFormats, command, &TopologyFormat::command);
  return format != kTopologyFormats.end() ? format : nullptr;
}

/// Removes everything that the formats after `number` add. Requires a `number` of at least 4.
inline void strip_to_format(Topology& topology, std::uint64_t number) {
  for (const TopologyFormat& format : kTopologyFormats) {
    if (format.number <= number) continue;
    if (format.strip != nullptr) format.strip(topology);
    if (format.enabled_flag != nullptr) topology.*format.enabled_flag = false;
  }
}

/// Asks for the whole topology, in any format that this release can read.
inline rpc::Request whole_topology_request() {
  rpc::Request request = rpc::topology_request();
  request.whole = true;
  for (const TopologyFormat& format : kTopologyFormats) {
    if (format.request_flag != nullptr) request.*format.request_flag = true;
  }
  return request;
}

/// The newest format that the sender of a request for the whole topology can read.
inline std::uint64_t readable_format(const rpc::Request& request) {
  for (const TopologyFormat& format : kTopologyFormats) {
    if (format.request_flag != nullptr && !(request.*format.request_flag)) return format.number - 1;
  }
  return kNewestTopologyFormat.number;
}

}  // namespace dkv
