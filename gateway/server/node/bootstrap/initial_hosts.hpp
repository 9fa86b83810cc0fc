// --initial-hosts: the start of a node that has no saved topology. README.md has the rules.
#pragma once

#include <string>
#include <vector>

#include "gateway/server/node/bootstrap/first_topology.hpp"

namespace dkv {

/// The topology of the running cluster, which then has this node, or else that of a new one. Waits for as
/// long as that takes. Requires `options.initial`, and the node's name and host from choose_own_host().
/// Errors: bad_request, unauthenticated, in_use (an address), and those of the data folder.
Result<ReportedTopology> form_or_join(const TopologySources& sources);

/// Those of `endpoints`, and of the rpc endpoints of any --initial-hosts, that `known` lacks.
std::vector<std::string> unknown_listed_endpoints(const DaemonOptions& options, const Topology& known,
                                                  std::vector<std::string> endpoints = {});

/// For a node whose known peers do not answer: the newest topology of the cluster `own` at the listed hosts
/// and --join endpoints that `known` lacks, or none. It is of another site only if `own`'s does not answer.
ReportedTopology ask_initial_hosts(const TopologySources& sources, const Topology& known,
                                   const ClusterIdentity& own);

/// An empty node that once started without the right options has made a store of its own, and would split the
/// clients' writes with the listed cluster. Errors: in_use, if `known` has only this node and that cluster
/// answers.
Result<void> check_not_apart(const NodeSecurity& security, const DaemonOptions& options,
                             const Topology& known);

}  // namespace dkv
