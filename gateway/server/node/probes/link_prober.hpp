// G8: sends the probes of actors/member/link_probe.hpp to the rpc ports of other nodes, from one thread.
#pragma once

#include <functional>
#include <memory>

#include "actors/member/node_verdicts.hpp"
#include "gateway/client/options.hpp"
#include "gateway/server/node/periodic_thread.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct LinkProberOptions {
  NodeId self;
  std::function<TopologyPtr()> topology;  // called on the prober's thread
  ClientOptions client;                   // only its credentials are used
  std::shared_ptr<NodeVerdicts> verdicts;
  JobFailures::Log log;
};

[[nodiscard]] PeriodicThread start_link_prober(LinkProberOptions options);

}  // namespace dkv
