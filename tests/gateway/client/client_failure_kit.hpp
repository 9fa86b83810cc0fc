// Helpers for tests of a client among nodes that fail.
#pragma once

#include <gtest/gtest.h>

#include "gateway/client/client.hpp"
#include "tests/gateway/client/fake_node.hpp"

// client_kit.hpp has helpers of the same names.
namespace dkv::test::failing {

using namespace std::chrono_literals;

// Long where success is expected, so that a slow machine does not fail the test; short where the test is
// about what happens when it ends.
inline constexpr auto kPatient = 20s;
inline constexpr auto kShort = 400ms;

inline ClientOptions seeded(const FakeNode& node, std::chrono::milliseconds deadline = kPatient) {
  return {.seeds = {node.endpoint()}, .deadline = deadline};
}

/// An endpoint where nobody listens.
inline std::string dead_endpoint() {
  FakeNode node;
  return node.endpoint();
}

struct TwoNodes {
  FakeNode a;
  FakeNode b;
  const std::string key = key_of_shard(0, 2);  // a's

  TwoNodes() {
    a.set_topology(topology_of({&a, &b}));
    b.set_topology(topology_of({&a, &b}));
  }
};

inline FakeNode::Script silence() {
  return [](const rpc::Request&) { return std::vector<std::string>{}; };
}

}  // namespace dkv::test::failing
