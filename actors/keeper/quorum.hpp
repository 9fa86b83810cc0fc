// Who counts. A topology names its keepers by node, folder (incarnation) and since when; an answer counts
// under that topology only if it comes from exactly such a one. Why `since`: a folder that was dropped and
// admitted again must not count by what it answered before.
#pragma once

#include <map>
#include <vector>

#include "actors/keeper/rules.hpp"
#include "messages/peer/peer.hpp"
#include "topology/members.hpp"

namespace dkv {

/// Whether the answer of the keeper at `node` counts under `topology`.
bool counts(const Topology& topology, NodeId node, const peer::KeeperIdentity& keeper,
            const RegisterRules& rules);

/// How many of `keepers` make a majority.
std::size_t majority_of(std::size_t keepers, const RegisterRules& rules);

/// The keepers that answer from another folder than `topology` names. None, if the others are a majority.
std::vector<NodeId> replaced_majority(const Topology& topology,
                                      const std::map<NodeId, peer::KeeperIdentity>& folders);

/// N4: `one` belongs to a history that has replaced that of `other`. False if either is null.
bool supersedes(const TopologyPtr& one, const TopologyPtr& other, const RegisterRules& rules);

}  // namespace dkv
