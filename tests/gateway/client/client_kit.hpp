// Clusters of nodes that behave.
#pragma once

#include <gtest/gtest.h>

#include "gateway/client/client.hpp"
#include "tests/gateway/client/fake_node.hpp"

// The failure tests have helpers of the same names.
namespace dkv::test::behaving {

using namespace std::chrono_literals;

inline ClientOptions seeded(const FakeNode& node) { return {.seeds = {node.endpoint()}, .deadline = 20s}; }

/// Two nodes that know of each other, each the primary of its half of the slots.
struct TwoNodes {
  FakeNode a;
  FakeNode b;
  const std::string key_of_a = key_of_shard(0, 2);
  const std::string key_of_b = key_of_shard(1, 2);

  explicit TwoNodes(bool with_replicas = false) {
    const Topology topology = topology_of({&a, &b}, 1, with_replicas);
    a.set_topology(topology);
    b.set_topology(topology);
  }
};

struct OneNode {
  FakeNode node;
  OneNode() { node.set_topology(topology_of({&node})); }
};

}  // namespace dkv::test::behaving
