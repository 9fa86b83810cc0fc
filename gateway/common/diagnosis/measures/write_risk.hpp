// Answers "may acknowledged writes be lost?" for `status`, `recover`, `promote` and the dashboard. Does no
// I/O.
#pragma once

#include <cstdint>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// The worst comes last.
enum class WriteRisk : std::uint8_t {
  no,       ///< the copy is in sync, and a majority of the keepers confirms that
  unknown,  ///< it may be in sync, but nothing that runs can confirm that
  yes,      ///< it is down, out of sync, empty or damaged
};

/// "no", "unknown", "yes".
const char* name_of(WriteRisk risk);

/// Whether the copy has opened its log, so that its position is known.
bool is_known(const MemberStatus& copy);

/// If the shard continues with the copy on `node`.
WriteRisk write_risk(const ClusterView& view, const ShardInfo& shard, NodeId node);

/// If it continues with its best copy.
WriteRisk write_risk(const ClusterView& view, const ShardInfo& shard);

/// The worst of the shards that own slots.
WriteRisk write_risk(const ClusterView& view);

}  // namespace dkv
