// The ZeroMQ ports of a listed node while it waits to form its cluster. The rpc port tells the other forming
// nodes which topology this one would start with. The peer port hears a grown cluster that calls there.
// A node that is not at its registered host uses them too, only to say so.
#pragma once

#include <mutex>
#include <string>

#include "actors/runtime/zmq_world.hpp"
#include "gateway/server/node/security.hpp"
#include "topology/identity.hpp"

namespace dkv {

class WaitingPorts {
 public:
  /// `offer` must have the node `self`. With an `obstacle`, the node offers nothing, and answers every
  /// request with that text.
  WaitingPorts(const NodeSecurity& security, const TopologyPtr& offer, NodeId self,
               const std::string& address, std::string obstacle);

  /// Errors: those of ZmqWorld::start().
  Result<void> open() { return world_.start(); }
  /// The topology of the last cluster that called, or none.
  ReportedTopology caller() const;

 private:
  void take_introduction(const ReportedTopology& reported);

  mutable std::mutex mutex_;
  ReportedTopology caller_;  // under the mutex
  ZmqWorld world_;
};

}  // namespace dkv
