#include "actors/runtime/zmq/peer_port.hpp"

#include <algorithm>
#include <optional>
#include <type_traits>

#include "actors/runtime/zmq/authenticator.hpp"
#include "messages/limits.hpp"
#include "messages/peer/peer.hpp"
#include "topology/access/access_control.hpp"
#include "topology/codec.hpp"

namespace dkv::runtime {

namespace {

constexpr SocketOptions kPeerSocket{.type = zmq::socket_type::router, .max_part_bytes = kMaxMessageBytes};
/// So few nodes greet each other at once: the first message between any two finds an open link.
constexpr std::size_t kFewNodes = 8;
constexpr NodeId kFirstNode{1};

/// The body that crosses the network, if this is such a message.
std::optional<peer::Body> to_body(Message message) {
  return std::visit(
      [](auto& body) -> std::optional<peer::Body> {
        if constexpr (std::is_constructible_v<peer::Body, decltype(std::move(body))>) {
          return std::move(body);
        } else {
          return std::nullopt;
        }
      },
      message);
}

/// The message for an actor, if it is one.
std::optional<Message> to_message(peer::Body body) {
  return std::visit(
      [](auto& one) -> std::optional<Message> {
        if constexpr (std::is_constructible_v<Message, decltype(std::move(one))>) {
          return std::move(one);
        } else {
          return std::nullopt;
        }
      },
      body);
}

/// By which an answer to a question that was repeated is known.
Question question_of(const peer::Body& body) {
  return std::visit(
      [&](const auto& one) -> Question {
        if constexpr (requires { one.shard, one.process, one.request; }) {
          return {body.index(), one.shard.value, one.process, one.request};
        } else if constexpr (requires { one.process, one.request; }) {
          return {body.index(), 0, one.process, one.request};
        } else {
          return {};
        }
      },
      body);
}

/// Which actors speak to which by a message.
struct Route {
  Role from;
  Role to;
  ShardId shard;
};

Route route_of(const peer::Body& body) {
  return std::visit(Overloaded{
                        [](const peer::RegisterPrepare&) {
                          return Route{Role::registrar, Role::keeper, {}};
                        },
                        [](const peer::RegisterAccept&) {
                          return Route{Role::registrar, Role::keeper, {}};
                        },
                        [](const peer::RegisterCastingVote&) {
                          return Route{Role::registrar, Role::keeper, {}};
                        },
                        [](const peer::CopyState& state) {
                          const bool for_steward = state.request >= peer::kStewardRequests;
                          return Route{Role::member, for_steward ? Role::steward : Role::member, state.shard};
                        },
                        [](const peer::RegisterPoll&) {
                          return Route{Role::registrar, Role::keeper, {}};
                        },
                        [](const peer::RegisterRecall&) {
                          return Route{Role::registrar, Role::keeper, {}};
                        },
                        [](const peer::RegisterPromise&) {
                          return Route{Role::keeper, Role::registrar, {}};
                        },
                        [](const peer::RegisterAccepted&) {
                          return Route{Role::keeper, Role::registrar, {}};
                        },
                        [](const peer::RegisterNack&) {
                          return Route{Role::keeper, Role::registrar, {}};
                        },
                        [](const peer::RegisterState&) {
                          return Route{Role::keeper, Role::registrar, {}};
                        },
                        [](const peer::RegisterChosen&) {
                          return Route{Role::registrar, Role::registrar, {}};
                        },
                        [](const peer::NodeQuery&) {
                          return Route{Role::steward, Role::keeper, {}};
                        },
                        [](const peer::NodeState&) {
                          return Route{Role::keeper, Role::steward, {}};
                        },
                        [](const peer::ChangesRequest& request) {
                          return Route{Role::watcher, Role::member, request.shard};
                        },
                        [](const peer::ChangesReply& reply) {
                          return Route{Role::member, Role::watcher, reply.shard};
                        },
                        [](const peer::Hello&) { return Route{}; },
                        [](const peer::Piece&) { return Route{}; },
                        [](const peer::PieceReceipt&) { return Route{}; },
                        [](const peer::TimeRequest& request) {
                          return Route{Role::clock, Role::clock, request.shard};
                        },
                        [](const peer::TimeReply& reply) {
                          return Route{Role::clock, Role::clock, reply.shard};
                        },
                        [](const auto& of_a_shard) {
                          return Route{Role::member, Role::member, of_a_shard.shard};
                        },
                    },
                    body);
}

/// A watcher or steward is one for all shards.
Address address(NodeId node, Role role, ShardId shard) {
  return {node, role, role == Role::watcher || role == Role::steward ? ShardId{} : shard};
}

}  // namespace

PeerPort::PeerPort(zmq::context_t& context, Shared& shared)
    : context_(context),
      shared_(shared),
      socket_(make_socket(context, kPeerSocket)),
      guard_(guard_port(shared, socket_, "peer", PortGuard::Admits::nodes)) {
  learn(*shared.options.topology);
}

Result<void> PeerPort::bind() { return bind_socket(socket_, shared_.self().peer, "peer"); }

void PeerPort::learn(const Topology& topology) {
  flush();  // before links are removed
  layout_ = topology.layout;
  introduction_ = layout_ == 0 ? "" : encode(peer::RegisterChosen{{}, dkv::encode(topology)});
  std::erase_if(outgoing_, [&](const auto& one) { return topology.find_node(one.first) == nullptr; });
  link_to(topology.nodes);
  const TopologyPtr& accepted = shared_.options.accepted;
  if (accepted && accepted->version > topology.version) link_to(accepted->nodes);
  const auto is_keeper = [&](NodeId node) {
    return std::any_of(topology.keepers.begin(), topology.keepers.end(),
                       [&](const Keeper& one) { return one.node == node; });
  };
  always_called_.clear();
  for (const auto& [node, link] : outgoing_) {
    if (layout_ != 0 && (is_keeper(shared_.options.self) || is_keeper(node))) always_called_.push_back(node);
  }
}

void PeerPort::link_to(const std::vector<NodeInfo>& nodes) {
  for (const NodeInfo& node : nodes) {
    if (node.id == shared_.options.self) continue;
    if (const auto known = outgoing_.find(node.id); known != outgoing_.end()) {
      if (known->second.endpoint() == node.peer) continue;
      outgoing_.erase(known);
    }
    const Dialer dialer(context_, shared_, cannot_connect_);
    Link& link = outgoing_.try_emplace(node.id, dialer, node.id, node.peer, introduction_).first->second;
    if (nodes.size() <= kFewNodes) link.open(boot_now());
  }
}

Link* PeerPort::first_node_link() {
  return !always_called_.empty() && always_called_.front() == kFirstNode ? &outgoing_.at(kFirstNode)
                                                                         : nullptr;
}

void PeerPort::add_awaited(std::vector<Awaited*>& all) {
  all.push_back(&awaited());
  // Only the loss of this connection is urgent enough to wake the thread.
  if (Link* first = first_node_link(); first != nullptr && first->is_connected())
    all.push_back(first->state_changes());
  if (!shared_.options.access) return;
  for (auto& [node, link] : outgoing_) {
    if (link.is_connecting()) all.push_back(link.state_changes());
  }
}

void PeerPort::follow_handshakes() {
  if (!shared_.options.access) return;
  for (auto& [node, link] : outgoing_) {
    if (link.is_connecting() && link.state_changes()->is_ready()) link.tidy(boot_now());
  }
}

bool PeerPort::misses_first_node() {
  Link* const first = first_node_link();
  if (first == nullptr) return false;
  if (first->is_connected() && first->state_changes()->is_ready()) first->tidy(boot_now());
  return !first->is_connected();
}

void PeerPort::report_introduction(const std::string& bytes) const {
  if (!shared_.options.on_introduction) return;
  auto topology = decode_topology(bytes);
  if (topology && topology->id == shared_.options.topology->id && topology->layout != layout_)
    shared_.options.on_introduction(std::make_shared<const Topology>(std::move(*topology)));
}

void PeerPort::drain(std::vector<Envelope>& arrived) {
  reader_.read_burst([&](MessageParts parts) {
    if (guard_ != nullptr && !is_from_node(parts.back())) return;
    if (parts.size() != 2 || parts[1].empty()) return refuse("empty or multipart message");
    take(parts[0].to_string_view(), parts[1].to_string_view(), arrived);
  });
}

bool PeerPort::is_from_node(const zmq::message_t& part) {
  AccessControl& access = *shared_.options.access;
  if (const auto caller = access.by_key(public_key_of(part)); caller && is_node(*caller)) return true;
  ++shared_.counters.peer_refused;
  access.log_refusal(guard_->name(), peer_address_of(part), "its key is no longer in this node's node.key");
  guard_->disconnect(connection_of(part));
  return false;
}

void PeerPort::take(std::string_view routing_id, std::string_view bytes, std::vector<Envelope>& arrived) {
  auto message = open(bytes);
  if (!message) return;
  if (const auto* chosen = std::get_if<peer::RegisterChosen>(&message->body)) {
    const bool is_stranger = !outgoing_.contains(message->from);
    // A node with the file's layout may be in a second cluster. It checks its folder before it believes a
    // stranger.
    if (chosen->ballot == Ballot{} || (is_stranger && layout_ == 0))
      return report_introduction(chosen->topology);
    if (is_stranger) return deliver(std::move(*message), arrived);
  }
  // After the introduction, which corrects a node that has the wrong id.
  if (is_misdirected(routing_id, shared_.options.self)) {
    return refuse("node " + std::to_string(message->from.value) +
                  " expects another node at this address; is a host name out of date?");
  }
  Link& link = outgoing_.at(message->from);
  const TimePoint now = boot_now();
  if (link.greeting.heard_through(std::hash<std::string_view>{}(routing_id))) {
    if (link.is_open()) link.call_now(now);  // it may have restarted
    link.pieces.clear();
    link.arriving.clear();
  }
  link.heard(now);
  if (const auto* hello = std::get_if<peer::Hello>(&message->body)) {
    link.greeting.got(*hello, now);
    if (hello->asks) send_whole(link, peer::Hello{peer::kNewestFeature, false}, now);
  } else if (const auto* receipt = std::get_if<peer::PieceReceipt>(&message->body)) {
    link.pieces.got(*receipt, now);
    send_pieces(link, now);
  } else if (const auto* piece = std::get_if<peer::Piece>(&message->body)) {
    take(link, *piece, now, arrived);
  } else {
    deliver(std::move(*message), arrived);
  }
}

void PeerPort::take(Link& link, const peer::Piece& piece, TimePoint now, std::vector<Envelope>& arrived) {
  std::optional<peer::PieceReceipt> receipt;
  const auto whole = link.arriving.take(piece, receipt);
  if (receipt) send_whole(link, *receipt, now);
  if (!whole) return;
  if (auto message = open(*whole)) deliver(std::move(*message), arrived);
}

std::optional<peer::Message> PeerPort::open(std::string_view bytes) {
  auto message = peer::decode(bytes);
  if (!message) {
    refuse(message.error().message);
  } else if (message->topology_id != shared_.options.topology->id) {
    refuse("the sender belongs to another cluster");
  } else if (message->from == shared_.options.self &&
             !std::holds_alternative<peer::RegisterChosen>(message->body)) {
    refuse("this node expects another node at this address, which is its own");
  } else if (!outgoing_.contains(message->from) &&
             !std::holds_alternative<peer::RegisterChosen>(message->body)) {
    refuse("its sender, node " + std::to_string(message->from.value) + ", is not in the topology");
  } else {
    return std::move(*message);
  }
  return std::nullopt;
}

void PeerPort::deliver(peer::Message message, std::vector<Envelope>& arrived) {
  const Route route = route_of(message.body);
  auto body = to_message(std::move(message.body));
  if (!body) return refuse("unexpected type in a reassembled message");
  arrived.push_back({address(message.from, route.from, route.shard),
                     address(shared_.options.self, route.to, route.shard), std::move(*body)});
}

void PeerPort::refuse(const std::string& why) {
  ++shared_.counters.peer_refused;
  refused_.say(shared_, "ignored a message on the peer port: " + why);
}

void PeerPort::send(const Address& to, Message message) {
  const char* name = name_of(message);
  auto body = to_body(std::move(message));
  if (!body) {
    ++shared_.counters.undeliverable;
    shared_.log(LogLevel::error, std::string("cannot send ") + name + " to " + to_string(to));
    return;
  }
  const auto node = outgoing_.find(to.node);
  if (node == outgoing_.end()) {  // it was removed, or is so new that this node has not heard of it
    ++shared_.counters.undeliverable;
    return;
  }
  Link& link = node->second;
  const TimePoint now = boot_now();
  greet(link, now);
  if (!send(link, std::move(*body), now)) ++shared_.counters.peer_unsent;
}

bool PeerPort::send(Link& link, peer::Body body, TimePoint now) {
  if (!link.greeting.understands(peer::feature_of(body), now)) return false;
  const Question question = question_of(body);
  std::string bytes = encode(std::move(body));
  if (bytes.size() <= kSmallestPiece || !link.greeting.understands(peer::feature_of(peer::Piece{}), now))
    return queue(link, std::move(bytes), now);
  if (!link.pieces.add(std::move(bytes), question, now)) return false;
  send_pieces(link, now);
  return true;
}

bool PeerPort::queue(Link& link, std::string bytes, TimePoint now) {
  if (unflushed_.empty() || unflushed_.back() != &link) unflushed_.push_back(&link);
  return link.send(std::move(bytes), now);
}

void PeerPort::flush() {
  for (Link* link : unflushed_) shared_.counters.peer_unsent += link->flush();
  unflushed_.clear();
}

void PeerPort::send_pieces(Link& link, TimePoint now) {
  while (auto piece = link.pieces.next(now)) {
    if (!send_whole(link, std::move(*piece), now)) return link.pieces.clear();
  }
}

void PeerPort::greet(Link& link, TimePoint now) {
  if (link.greeting.is_due(now) && send_whole(link, peer::Hello{peer::kNewestFeature, true}, now))
    link.greeting.asked(now);
}

void PeerPort::tidy() {
  const TimePoint now = boot_now();
  for (const NodeId node : always_called_) {
    Link& link = outgoing_.at(node);
    if (node == kFirstNode || !link.is_open()) link.call_now(now);
  }
  for (auto& [node, link] : outgoing_) {
    link.tidy(now);
    if (!link.is_open()) continue;
    greet(link, now);
    send_pieces(link, now);
  }
}

bool PeerPort::calls(TimePoint now) const {
  return std::any_of(outgoing_.begin(), outgoing_.end(),
                     [&](const auto& one) { return one.second.calls(now); });
}

std::string PeerPort::encode(peer::Body body) const {
  return peer::encode({shared_.options.self, shared_.options.topology->id, std::move(body)});
}

}  // namespace dkv::runtime
