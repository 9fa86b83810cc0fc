// The rpc, peer and events sockets of a node. They belong to the main thread.
#pragma once

#include <vector>

#include "actors/runtime/zmq/peer/event_port.hpp"
#include "actors/runtime/zmq/peer/peer_port.hpp"
#include "actors/runtime/zmq/rpc/rpc_port.hpp"

namespace dkv::runtime {

class Ports {
 public:
  Ports(zmq::context_t& context, Shared& shared)
      : shared_(shared),
        rpc_(context, shared),
        peer_(context, shared),
        events_(context, shared, peer_.admission()) {
    shared.options.slow_log->learn(shared.options.topology);
    shared.options.sampler->learn(shared.options.topology);
  }

  Result<void> bind();
  RpcPort& rpc() { return rpc_; }

  /// Returns false if it leaves out the rpc socket, because the doors are full.
  bool add_awaited(std::vector<Awaited*>& all);
  /// One burst from each port that has something.
  void drain(std::vector<Envelope>& arrived);

  /// When tidy() is due.
  TimePoint tidy_at() const { return tidy_at_; }
  void tidy(TimePoint now);

  /// Carries out what no actor of this node takes: messages to other nodes and to the world.
  void send(const Address& to, Message&& message);
  /// Sends the messages that have gathered.
  void end_turn() { peer_.flush(); }
  /// Any thread.
  void publish(const FrameBytes& frame) { events_.publish(frame); }
  void subscribe(const Address& member, NodeId node) { events_.subscribe(member, node); }
  void end_subscriptions(const Address& member) { events_.end_subscriptions(member); }

 private:
  void learn(const TopologyPtr& topology);

  Shared& shared_;
  RpcPort rpc_;
  PeerPort peer_;
  EventPort events_;
  Complaint undeliverable_;
  TimePoint tidy_at_{};
};

}  // namespace dkv::runtime
