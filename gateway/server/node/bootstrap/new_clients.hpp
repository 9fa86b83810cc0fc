// --clients together with --new-hosts. Only the node itself knows that address, so it registers it with a
// command once the cluster runs. Until then, clients get the old address.
#pragma once

#include <string>

#include "gateway/server/node/bootstrap/first_topology.hpp"
#include "gateway/server/node/node.hpp"

namespace dkv {

class NewClients {
 public:
  /// `setup` must outlive it.
  explicit NewClients(const NodeSetup& setup);

  bool is_pending() const { return !host_.empty(); }
  /// Makes one attempt if it is pending, for a second at most. `newest` is from the register, or null.
  void tend(Node& node, const TopologyPtr& newest);

 private:
  const NodeSetup& setup_;
  std::string host_;
};

/// An HTTP client follows a redirect without checking the site. `before` is the folder's topology.
void warn_of_kept_addresses(const Topology& before, const Topology& moved, const TopologySources& sources);

}  // namespace dkv
