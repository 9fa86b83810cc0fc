// The `peer` port: what nodes tell each other. A ROUTER socket receives, and a Link to each other node
// sends. Messages may be lost, and sending never blocks.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/runtime/zmq/peer/link.hpp"
#include "actors/runtime/zmq/peer/peer_admission.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/message_reader.hpp"
#include "actors/runtime/zmq/socket/port_guard.hpp"

namespace dkv::runtime {

class PeerPort {
 public:
  PeerPort(zmq::context_t& context, Shared& shared);

  Result<void> bind();
  Awaited& awaited() { return reader_.awaited(); }
  void add_awaited(std::vector<Awaited*>& all);
  /// Speaks with the nodes of this topology from now on, and forgets all others.
  void learn(const Topology& topology);
  const PeerAdmission& admission() const { return admission_; }

  /// One burst of messages, appended to `arrived`.
  void drain(std::vector<Envelope>& arrived);
  /// The nodes from which a large message has arrived quickly, since the last call.
  std::vector<NodeId> take_fast_senders() { return std::exchange(fast_senders_, {}); }
  /// After each wait: a link whose handshake was refused tries its next candidate.
  void follow_handshakes();
  /// `message` must be one of peer::Body's. One that the other node may not know is lost.
  void send(const Address& to, Message message);
  /// Sends what this turn has queued.
  void flush();
  /// Every second or so, and more often while it calls.
  void tidy();
  /// A node that has not answered yet.
  bool calls(TimePoint now) const;
  /// The first node of a changed cluster is down. It may return with an empty folder and a topology file that
  /// names only itself, so it must be called before it bootstraps a second cluster.
  bool misses_first_node();

 private:
  /// Null unless this node must stay connected to the first node.
  Link* first_node_link();
  void use_nodes_of(const Topology& topology);
  void link_to(const std::vector<NodeInfo>& nodes);
  /// The first messages of a connection to that node.
  std::vector<std::string> opening_for(NodeId node) const;
  peer::Identity identity_for(NodeId node) const;
  /// Reports the identity, and sends it to the other nodes if it has changed since `before`.
  void publish_identity(const ClusterIdentity& before);
  void take_identity(NodeId from, std::uint64_t process, const peer::Identity& message);
  void refuse_stranger(NodeId from, const std::string& address, const std::string& why);
  void report_introduction(NodeId from, std::uint64_t process, const std::string& bytes,
                           std::vector<Envelope>& arrived);
  /// Disconnects a sender whose key was dropped from node.key.
  bool is_from_node(const zmq::message_t& part);
  void take(std::string_view routing_id, std::string_view bytes, std::vector<Envelope>& arrived);
  void take(Link& link, const peer::Piece& piece, TimePoint now, std::vector<Envelope>& arrived);
  /// Refuses messages of clusters with another id.
  std::optional<peer::Message> open(std::string_view bytes);
  /// Refuses a message from an unknown node, or for another one. Null then.
  Link* link_of(NodeId from, std::string_view routing_id);
  void deliver(peer::Message message, std::vector<Envelope>& arrived);
  void refuse(const std::string& why);
  /// Sends this node's identity and feature level. A node refuses greetings until it has accepted the identity.
  void announce(NodeId node, Link& link, TimePoint now);
  /// Opens the link, and asks the other node what it understands, if that is due.
  void greet(NodeId node, Link& link, TimePoint now);
  /// An actor's message: in pieces if it is large.
  bool send(Link& link, peer::Body body, TimePoint now);
  void send_pieces(Link& link, TimePoint now);
  std::string encode(peer::Body body) const;
  /// As it is.
  bool send_whole(Link& link, peer::Body body, TimePoint now) {
    return queue(link, encode(std::move(body)), now);
  }
  bool queue(Link& link, std::string bytes, TimePoint now);

  zmq::context_t& context_;
  Shared& shared_;
  zmq::socket_t socket_;
  PortGuard* guard_;  // null if the port is open
  MessageReader reader_{socket_, 2};
  PeerAdmission admission_;
  std::uint64_t layout_ = 0;
  /// The topology, once commands have changed the layout. It lets a node with an empty or old folder find us.
  std::string introduction_;
  /// Their silence is reported. Once the layout has changed, they are also called, so that every node gets an
  /// introduction.
  std::vector<NodeId> watched_;
  std::map<NodeId, Link> outgoing_;
  std::vector<NodeId> fast_senders_;
  std::vector<Link*> unflushed_;  // into outgoing_
  Complaint refused_;
  Complaint strangers_;
  Complaint cannot_connect_;
};

}  // namespace dkv::runtime
