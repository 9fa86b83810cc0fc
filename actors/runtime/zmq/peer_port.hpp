// The `peer` port: what nodes tell each other. A ROUTER socket receives, and a Link to each other node
// sends. Messages may be lost, and sending never blocks.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/zmq/link.hpp"
#include "actors/runtime/zmq/message_reader.hpp"
#include "actors/runtime/zmq/port_guard.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

class PeerPort {
 public:
  PeerPort(zmq::context_t& context, Shared& shared);

  Result<void> bind();
  Awaited& awaited() { return reader_.awaited(); }
  void add_awaited(std::vector<Awaited*>& all);
  /// Speaks with the nodes of this topology from now on, and forgets all others.
  void learn(const Topology& topology);

  /// One burst of messages, appended to `arrived`.
  void drain(std::vector<Envelope>& arrived);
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
  void link_to(const std::vector<NodeInfo>& nodes);
  void report_introduction(const std::string& bytes) const;
  /// Disconnects a sender whose key was dropped from node.key.
  bool is_from_node(const zmq::message_t& part);
  void take(std::string_view routing_id, std::string_view bytes, std::vector<Envelope>& arrived);
  void take(Link& link, const peer::Piece& piece, TimePoint now, std::vector<Envelope>& arrived);
  /// Refuses messages of other clusters, and all but a chosen topology from unknown nodes.
  std::optional<peer::Message> open(std::string_view bytes);
  void deliver(peer::Message message, std::vector<Envelope>& arrived);
  void refuse(const std::string& why);
  /// Asks the other node what it understands, if that is due.
  void greet(Link& link, TimePoint now);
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
  std::uint64_t layout_ = 0;
  /// The topology, once commands have changed the layout. It lets a node with an empty or old folder find us.
  std::string introduction_;
  std::vector<NodeId> always_called_;  // so that every node gets an introduction
  std::map<NodeId, Link> outgoing_;
  std::vector<Link*> unflushed_;  // into outgoing_
  Complaint refused_;
  Complaint cannot_connect_;
};

}  // namespace dkv::runtime
