// A socket that speaks for a node on another node's peer port.
#pragma once

#include <gtest/gtest.h>
#include <string>

#include "messages/peer/peer.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {

/// The routing id of a new connection to `addressee`. Every call names the same process.
inline std::string routing_id_for(NodeId addressee) {
  static unsigned connection = 10'000'000;  // eight bytes as text
  return "dkv-to " + std::to_string(addressee.value) + " process2" + std::to_string(connection++);
}

class FakePeer : public RawSocket {
 public:
  /// Connects to the peer port of `listener`, and says that it means `addressee`.
  FakePeer(const Topology& topology, NodeId listener, NodeId addressee)
      : RawSocket(
            zmq::socket_type::dealer, topology.find_node(listener)->peer, 10'000,
            [&](zmq::socket_t& dealer) { dealer.set(zmq::sockopt::routing_id, routing_id_for(addressee)); }),
        cluster_(topology.id) {}

  void send_as(NodeId sender, peer::Body body) {
    ASSERT_TRUE(send({peer::encode({sender, cluster_, std::move(body)})}));
  }
  /// A node that has no cluster identity yet then admits the messages of `sender`.
  void identify_as(NodeId sender) { send_as(sender, peer::Identity{}); }

 private:
  std::uint64_t cluster_;
};

}  // namespace dkv::test
