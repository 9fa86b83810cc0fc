// Shards that refuse reads or writes, and keepers without a majority. Each has a remedy of its own, so it is
// a finding of its own, with a link to its cause. Does no I/O.
#pragma once

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Call it after add_node_findings(), whose problems may be the cause.
void add_outage_findings(const ClusterView& view, Diagnosis& diagnosis);

/// The lost copy that an empty one replaces. If it stayed, healing would give the shard a copy too many.
std::optional<NodeId> copy_to_give_up(const Topology& topology, const ShardInfo& shard);

/// Why it is unknown whether writes to `shards`, such as "shard a", may be lost.
std::string describe_unknown_risk(const ClusterView& view, const std::string& shards);

/// "Requests fail for about 17% of the keys."
std::string describe_failing_keys(std::size_t slots);

}  // namespace dkv
