// A node upgrades a data folder of an unsupported release, and raises its cluster's topology format (U2),
// only while no node of such a release is running. That node would go on serving with a topology that no
// longer changes. The peer port does not tell releases apart, so the guard asks every node over rpc.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <utility>

#include "gateway/server/node/security.hpp"
#include "topology/topology.hpp"

namespace dkv {

class OldNodeGuard {
 public:
  /// `security` must outlive it. `topology` and `warn` are called from any thread.
  OldNodeGuard(const NodeSecurity& security, std::string self, std::function<TopologyPtr()> topology,
               std::function<void(const std::string&)> warn)
      : security_(security), self_(std::move(self)), topology_(std::move(topology)), warn_(std::move(warn)) {}

  /// For a node's start, before it changes a file. Blocks until no such node answers.
  void await_stop();
  /// For the registrar, because an old node may start later. Never blocks: it begins a check and returns
  /// false, and a later call returns the result.
  bool are_stopped();

 private:
  /// The time at which no old node answered. Otherwise it names them in a warning, unless it just has.
  std::optional<std::chrono::steady_clock::time_point> check();

  const NodeSecurity& security_;
  std::string self_;
  std::function<TopologyPtr()> topology_;
  std::function<void(const std::string&)> warn_;
  std::string named_;  // by the last check
  std::future<std::optional<std::chrono::steady_clock::time_point>>
      running_check_;  // last: it uses the others
};

}  // namespace dkv
