// What an operator must know before a forced promotion. The texts consist of whole lines.
#pragma once

#include <string>

#include "gateway/common/diagnosis/measures/write_risk.hpp"

namespace dkv::cli {

/// What may be lost if `node` becomes primary. REQUIRES: view.member(node.id, shard.id) exists.
std::string risk_of(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node);

/// The consequences of --give-up-missing.
std::string risk_of_giving_up(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node);

}  // namespace dkv::cli
