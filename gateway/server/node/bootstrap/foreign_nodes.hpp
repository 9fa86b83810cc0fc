// Notices when a node of another cluster takes over the address of a primary, so that no HTTP client is
// redirected there. One thread keeps an idle rpc connection to each primary, and asks for its topology
// whenever that connection is new.
//
// Limits: it takes about half a second to notice a change. In a large cluster it checks a primary only from
// the first redirect to it on.
#pragma once

#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "gateway/common/folder/known_identity.hpp"
#include "gateway/server/node/periodic_thread.hpp"
#include "topology/topology.hpp"

namespace dkv {

class ForeignNodes {
 public:
  /// `known` returns this node's newest topology. It is called on another thread, until destruction.
  /// `identity` must outlive this object.
  ForeignNodes(NodeId self, std::function<TopologyPtr()> known, const KnownIdentity& identity,
               JobFailures::Log log);

  /// Whether the last node that was identified at this address belongs to another cluster. Any thread.
  bool contains(const std::string& http_endpoint) const;

 private:
  bool was_asked_about(const std::string& http_endpoint) const;
  void check_until_nodes_change(const std::stop_token& stop);

  const NodeId self_;
  const std::function<TopologyPtr()> known_;
  const KnownIdentity& identity_;
  mutable std::mutex mutex_;
  std::set<std::string> foreign_;              // HTTP endpoints; under the mutex
  mutable std::set<std::string> asked_about_;  // likewise
  PeriodicThread thread_;
};

}  // namespace dkv
