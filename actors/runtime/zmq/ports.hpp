// Everything of a node that is not an actor, as the main thread sees it: its doors and ports.
#pragma once

#include <vector>

#include "actors/runtime/zmq/call_scheduler.hpp"
#include "actors/runtime/zmq/local_door.hpp"
#include "actors/runtime/zmq/peer/event_port.hpp"
#include "actors/runtime/zmq/peer/peer_port.hpp"
#include "actors/runtime/zmq/rpc/rpc_door.hpp"

namespace dkv::runtime {

class Ports {
 public:
  Ports(zmq::context_t& context, Shared& shared, LocalDoor& local)
      : shared_(shared),
        local_(local),
        scheduler_(shared.options.measures->threads[0]),
        rpc_(context, shared, scheduler_),
        peer_(context, shared),
        events_(context, shared, peer_.admission()) {
    shared.options.slow_log->learn(shared.options.topology);
    shared.options.sampler->learn(shared.options.topology);
  }

  Result<void> bind();

  void add_awaited(std::vector<Awaited*>& all);
  /// One burst from each port that has something.
  void drain(std::vector<Envelope>& arrived, TimePoint now);
  /// Whether there are calls that no descriptor announces.
  bool has_calls() const { return local_.has_calls() || rpc_.has_requests() || !scheduler_.empty(); }
  CallScheduler& scheduler() { return scheduler_; }

  /// When tidy() is due.
  TimePoint tidy_at() const { return tidy_at_; }
  void tidy(TimePoint now);

  /// Returns an answered call to the port that it came from.
  void reply(CallPtr call, TimePoint now);
  /// Carries out what no actor of this node takes: messages to other nodes and to the world.
  void send(const Address& to, Message&& message);
  /// Replies may have gathered, and messages.
  void end_turn();
  /// At once: the thread of the log, which is told next, may take this one's processor.
  void publish(const FrameBytes& frame) { events_.publish(frame); }
  void subscribe(const Address& member, NodeId node) { events_.subscribe(member, node); }
  void end_subscriptions(const Address& member) { events_.end_subscriptions(member); }

  /// From now on requests are answered with `unavailable`.
  void refuse_requests();
  /// Whether a client still waits for a reply.
  bool owes_replies() { return rpc_.owed() > 0 || local_.owes_replies(); }

 private:
  void complete_report(rpc::Reply& reply, TimePoint now) const;
  void note_if_slow(Call& call, TimePoint now);
  std::string top_report(rpc::TopDetail detail) const;
  void learn(const TopologyPtr& topology);

  Shared& shared_;
  LocalDoor& local_;
  CallScheduler scheduler_;
  RpcDoor rpc_;
  PeerPort peer_;
  EventPort events_;
  Complaint undeliverable_;
  TimePoint tidy_at_{};
  TimePoint started_at_ = boot_now();
};

}  // namespace dkv::runtime
