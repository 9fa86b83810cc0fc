// The nodes that are down, and the advice that all findings about them share. Does no I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"

namespace dkv {

/// It has given no status. A node that refuses the credentials is running.
bool is_down(const Answer& answer);

std::vector<std::string> down_nodes(const ClusterView& view);

/// The outage, if the keepers have no majority or one of the shard's nodes is down.
std::optional<Cause> outage_of(const ClusterView& view, const ShardInfo& shard);

/// Also true for about a second after the node has died.
bool is_heard_by_others(const ClusterView& view, const std::string& node);

/// For those of the nodes that may have been given up. Nothing if there is none.
std::optional<Remedy> given_up_warning(const ClusterView& view, const std::vector<std::string>& nodes);

/// For those of the nodes whose port still accepts connections. Nothing if there is none.
std::optional<Remedy> frozen_remedy(const ClusterView& view, const std::vector<std::string>& nodes);

/// Whether the keepers were rebuilt, and a shard has had no primary since.
bool is_recovery_unfinished(const ClusterView& view);

/// How to bring the nodes back, and with which data folders.
std::vector<Remedy> start_remedies(const ClusterView& view, const std::vector<std::string>& nodes);

/// What to check if the nodes are running after all.
std::vector<Remedy> silence_checks(const ClusterView& view, const std::vector<std::string>& nodes);

/// `distrikv recover` for all nodes that are down. Empty if it would refuse, because a running node cannot be
/// checked, or if it might abandon the last sound copy of a damaged shard.
AdvisedCommand recover_command(const ClusterView& view);

}  // namespace dkv
