// The `events` port: frames of this node's primaries for whoever subscribes (a PUB), and a subscription (a
// SUB) to each node with a primary that a replica here follows. The shards share that connection, so libzmq
// can send several frames in one write. A subscriber that is behind loses frames, and notices by `prev`.
//
// Large frames come in pieces, but only over a link that has just proved fast. On a slow one they would hold
// up the other shards, and the primary would see no progress. There, replicas pull such frames.
//
// Another cluster may publish at a primary's address. So each connection starts with a welcome frame that has
// the publisher's process number, and frames count only if the peer port has admitted that process.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/frame_pieces.hpp"
#include "actors/runtime/zmq/peer/dialer.hpp"
#include "actors/runtime/zmq/peer/peer_admission.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/counted_message.hpp"
#include "actors/runtime/zmq/socket/message_reader.hpp"
#include "actors/runtime/zmq/socket/port_guard.hpp"
#include "messages/frame.hpp"

namespace dkv::runtime {

class EventPort {
 public:
  /// `admission` must outlive the port.
  EventPort(zmq::context_t& context, Shared& shared, const PeerAdmission& admission);

  Result<void> bind();
  void add_awaited(std::vector<Awaited*>& all);
  /// Any thread. The other functions are for the main thread.
  void publish(const FrameBytes& frame);

  /// From now on, and until the member has left, `node`'s frames of its shard come to it, wherever the newest
  /// topology says that they are published. Asking again changes nothing.
  void subscribe(const Address& member, NodeId node);
  void end_subscriptions(const Address& member);
  /// A large message from `node` has arrived quickly, so its large frames may come in pieces.
  void allow_pieces(NodeId node);
  void learn(TopologyPtr topology);

  /// Every second or so.
  void tidy();
  /// A publisher's host name is being looked up for the first time, so tidy() is due sooner.
  bool awaits_lookup() const;
  /// One burst of frames, appended to `arrived`.
  void drain(std::vector<Envelope>& arrived);

 private:
  struct Subscription {
    NodeId node;
    Dialer dialer;
    FrameAssembler assembler;
    std::map<std::string, Address, std::less<>> members{};  // by topic
    std::string endpoint{};  // of its publisher; empty while the node is not in the topology
    std::unique_ptr<OutgoingSocket> connection{};
    std::optional<MessageReader> reader{};  // of the connection
    TimePoint dialed_at{};
    std::uint64_t process = kNoProcess;  // of the publisher, from its welcome
    TimePoint frame_due_at = kNever;        // of the frame whose pieces are arriving
    std::optional<TimePoint> takes_pieces_until{};
    TimePoint refuses_pieces_until{};

    void end_frame() {
      assembler.clear();
      frame_due_at = kNever;
    }
  };

  void publish_pieces(const FrameBytes& frame);
  /// `option` subscribes or unsubscribes.
  static void set_topic(Subscription& subscription, auto option, const std::string& topic);
  static void set_piece_topics(Subscription& subscription, auto option);
  void drop_pieces(Subscription& subscription);
  static FrameBytes take_piece(Subscription& subscription, MessageParts parts);
  void connect(Subscription& subscription);
  /// On a secure node, which reconnects without waiting for tidy().
  void follow_connection(Subscription& subscription);
  void take(Subscription& subscription, MessageParts parts, std::vector<Envelope>& arrived);

  zmq::context_t& context_;
  Shared& shared_;
  const PeerAdmission& admission_;
  TopologyPtr topology_;
  std::mutex publishing_;  // guards publisher_ and unsent_
  zmq::socket_t publisher_;
  PortGuard* guard_;  // null if the port is open
  const BudgetPtr unread_ = shared_.options.budgets[MemoryUse::replication];
  std::vector<Subscription> subscriptions_;
  Complaint refused_;
  Complaint unsent_;
  Complaint cannot_connect_;
};

}  // namespace dkv::runtime
