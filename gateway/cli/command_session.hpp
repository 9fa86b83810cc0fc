// Chooses the node for a command that any node can run, and sends the command. The caller decides which
// errors to retry.
#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv::cli {

struct AskedNode {
  std::string endpoint;
  Result<NodeStatus> status;
  bool is_seed = false;  // the endpoint is from the options, and not from the topology
};

class CommandSession {
 public:
  /// A dead node delays each round of status requests by `status_timeout`.
  CommandSession(const ClientOptions& options, std::chrono::milliseconds status_timeout);

  /// For other requests that should end within `status_timeout`.
  Observer& observer() { return observer_; }

  /// Asks all nodes for their status. If none reaches the keepers, their addresses may be old, so it also
  /// asks `seeds`. Errors: those of check_admitted().
  Result<std::vector<AskedNode>> ask(const Topology& topology, const std::vector<std::string>& seeds = {});

  /// The nodes that answered, best first. It prefers those that reach the keepers, have failed least often in
  /// this session, are not the command's `subject`, and have the newest topology, in that order.
  std::vector<AskedNode> rank(std::vector<AskedNode> nodes, const std::string& subject = {}) const;

  /// Sends the command once. An error counts as a failure of the node, unless it only reports progress.
  Result<std::string> send(const std::string& endpoint, const rpc::Control& command);

 private:
  Observer observer_;
  Client commander_;
  std::multiset<std::string> failures_;  // endpoints
};

}  // namespace dkv::cli
