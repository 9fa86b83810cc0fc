#include "actors/runtime/zmq/peer/peer_port.hpp"

#include <algorithm>
#include <optional>
#include <random>
#include <type_traits>

#include "actors/runtime/transfer_notice.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "messages/limits.hpp"
#include "messages/peer/peer.hpp"
#include "messages/release_number.hpp"
#include "topology/access/access_control.hpp"
#include "topology/codec.hpp"
#include "topology/endpoint.hpp"
#include "topology/members.hpp"

namespace dkv::runtime {

namespace {

/// A link that carries a message of this size in this time has at least 28 Mbit/s.
constexpr std::size_t kSpeedProofBytes = std::size_t{512} << 10;
constexpr Duration kSpeedProofTime = 150ms;

constexpr SocketOptions kPeerSocket{.type = zmq::socket_type::router, .max_part_bytes = kMaxMessageBytes};
/// So few nodes greet each other at once: the first message between any two finds an open link.
constexpr std::size_t kFewNodes = 8;
constexpr NodeId kFirstNode{1};
/// Every node polls the keepers once a second.
constexpr Duration kSilentPeerAfter = 2500ms;
constexpr const char* kForeignStranger = "it belongs to another cluster, which uses this node's address too";
constexpr const char* kBlankStranger =
    "it has no data, and does not answer at the address that this cluster has for it";

/// A node with this option adopts the site of the sender: see gateway/server/node/bootstrap/new_hosts.hpp.
std::string other_site_advice(const NodeInfo* sender, const std::string& address) {
  const auto endpoint = parse_endpoint(address);
  return "it is a copy of this cluster, or one of the two nodes has missed a change of addresses. Only if "
         "this node has, restart it with --new-hosts " +
         (sender != nullptr ? sender->name : "NODE") + "=" + (endpoint ? endpoint->host : "HOST");
}

PeerAdmission first_admission(const ZmqWorldOptions& options) {
  std::random_device device;
  return {options.identity.is_blank() ? ClusterIdentity{{}, lineage_of(*options.topology)} : options.identity,
          std::uniform_int_distribution<std::uint64_t>(kNoProcess + 1)(device)};
}

/// Moves the content of a Message into a peer::Body, or the reverse. Nothing if `To` has no such alternative.
template <class To, class From>
std::optional<To> move_alternative(From& from) {
  return std::visit(
      [](auto& one) -> std::optional<To> {
        if constexpr (std::is_constructible_v<To, decltype(std::move(one))>) {
          return std::move(one);
        } else {
          return std::nullopt;
        }
      },
      from);
}

/// By which an answer to a question that was repeated is known.
Question question_of(const peer::Body& body) {
  return std::visit(
      [&](const auto& one) -> Question {
        if constexpr (requires { one.shard, one.process, one.request; }) {
          return {body.index(), one.shard.value, one.process, one.request};
        } else if constexpr (requires { one.process, one.request; }) {
          return {body.index(), 0, one.process, one.request};
        } else if constexpr (requires { one.attempt; }) {
          const auto pair = [](std::uint64_t high, std::uint64_t low) { return high << 32 | low; };
          const std::uint64_t step = static_cast<std::uint64_t>(one.kind) << 16 | one.slot.value;
          return {pair(one.attempt.shard.value, step << 8 | body.index()),
                  pair(one.shard.value, one.from.value), one.attempt.epoch.value, one.attempt.number};
        } else {
          return {};
        }
      },
      body);
}

/// Nothing unless the question is a pull.
std::optional<ShardId> pulled_shard(const Question& question) {
  if (question[0] != question_of(peer::PullReply{})[0]) return std::nullopt;
  return ShardId{static_cast<decltype(ShardId::value)>(question[1])};
}

/// Which actors speak to which by a message.
struct Route {
  Role from;
  Role to;
  ShardId shard;
};

template <class Kind, class... Kinds>
concept OneOf = (std::is_same_v<Kind, Kinds> || ...);

/// A message that is not named here goes between the members of its shard.
template <class Kind>
Route route_of(const Kind& message) {
  using namespace peer;
  if constexpr (OneOf<Kind, Identity, Hello, Piece, PieceReceipt>) {
    return {};  // not for actors
  } else if constexpr (OneOf<Kind, RegisterPrepare, RegisterAccept, RegisterCastingVote, RegisterPoll,
                             RegisterRecall>) {
    return {Role::registrar, Role::keeper, {}};
  } else if constexpr (OneOf<Kind, RegisterPromise, RegisterAccepted, RegisterNack, RegisterState>) {
    return {Role::keeper, Role::registrar, {}};
  } else if constexpr (OneOf<Kind, RegisterChosen>) {
    return {Role::registrar, Role::registrar, {}};
  } else if constexpr (OneOf<Kind, NodeQuery>) {
    return {Role::steward, Role::keeper, {}};
  } else if constexpr (OneOf<Kind, NodeState>) {
    return {Role::keeper, Role::steward, {}};
  } else if constexpr (OneOf<Kind, ChangesRequest>) {
    return {Role::watcher, Role::member, message.shard};
  } else if constexpr (OneOf<Kind, ChangesReply>) {
    return {Role::member, Role::watcher, message.shard};
  } else if constexpr (OneOf<Kind, CutRequest, CutReply>) {
    return {Role::cutter, Role::cutter, {}};
  } else if constexpr (OneOf<Kind, TimeRequest, TimeReply>) {
    return {Role::clock, Role::clock, message.shard};
  } else if constexpr (OneOf<Kind, QuotaReport>) {
    return {Role::quota, Role::quota, {}};
  } else if constexpr (OneOf<Kind, CopyState>) {
    return {Role::member, message.request >= kStewardRequests ? Role::steward : Role::member, message.shard};
  } else {
    return {Role::member, Role::member, message.shard};
  }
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
      guard_(guard_port(shared, socket_, "peer", PortGuard::Admits::nodes)),
      admission_(first_admission(shared.options)) {
  use_nodes_of(*shared.options.topology);
  shared.founders.set(admission_.identity());
}

Result<void> PeerPort::bind() { return bind_socket(socket_, shared_.self().peer, "peer"); }

void PeerPort::learn(const Topology& topology) {
  const ClusterIdentity before = admission_.identity();
  admission_.learn(topology);
  use_nodes_of(topology);
  publish_identity(before);
}

void PeerPort::use_nodes_of(const Topology& topology) {
  flush();  // before links are removed
  layout_ = topology.layout;
  introduction_ = layout_ == 0 ? "" : encode(peer::RegisterChosen{{}, dkv::encode(topology)});
  std::erase_if(outgoing_, [&](const auto& one) { return topology.find_node(one.first) == nullptr; });
  link_to(topology.nodes);
  const TopologyPtr& accepted = shared_.options.accepted;
  if (accepted && accepted->version > topology.version) link_to(accepted->nodes);
  watched_.clear();
  for (const auto& [node, link] : outgoing_) {
    if (is_keeper(topology, shared_.options.self) || is_keeper(topology, node)) watched_.push_back(node);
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
    const auto opening = [this, id = node.id] { return opening_for(id); };
    Link& link = outgoing_.try_emplace(node.id, dialer, node.id, node.peer, admission_.process(), opening)
                     .first->second;
    link.node_name = node.name;
    if (nodes.size() <= kFewNodes) link.open(boot_now());
  }
}

std::vector<std::string> PeerPort::opening_for(NodeId node) const {
  std::vector<std::string> messages{encode(identity_for(node))};
  if (!introduction_.empty()) messages.push_back(introduction_);
  // Until it has a greeting, the other node drops its newer messages, and sends large ones whole.
  messages.push_back(encode(peer::Hello{peer::kNewestFeature, true}));
  return messages;
}

peer::Identity PeerPort::identity_for(NodeId node) const {
  peer::Identity message = admission_.identity_for(node);
  message.address = shared_.options.topology->find_node(shared_.options.self)->peer;
  return message;
}

void PeerPort::publish_identity(const ClusterIdentity& before) {
  const ClusterIdentity& identity = admission_.identity();
  shared_.founders.set(identity);
  if (shared_.options.on_identity) shared_.options.on_identity(identity);
  if (identity.founders == before.founders && identity.is_blank() == before.is_blank()) return;
  for (auto& [node, link] : outgoing_) {
    if (link.is_open()) announce(node, link, boot_now());
  }
}

Link* PeerPort::first_node_link() {
  const bool is_called = layout_ != 0 && !watched_.empty() && watched_.front() == kFirstNode;
  return is_called ? &outgoing_.at(kFirstNode) : nullptr;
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

void PeerPort::report_introduction(NodeId from, std::uint64_t process, const std::string& bytes,
                                   std::vector<Envelope>& arrived) {
  const auto sender = admission_.identity_of(from, process);
  if (!shared_.options.on_introduction || !sender) return;
  auto topology = decode_topology(bytes, sender->lineage.site);
  if (!topology || topology->id != shared_.options.topology->id) return;
  // N11: for the registrar.
  if (topology->format_9 && admission_.admits(from, process))
    deliver({from, topology->id, peer::RegisterChosen{{}, bytes}}, arrived);
  if (topology->layout != layout_)
    shared_.options.on_introduction({std::make_shared<const Topology>(std::move(*topology)), sender->founders});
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

void PeerPort::take_identity(NodeId from, std::uint64_t process, const peer::Identity& message) {
  const ClusterIdentity before = admission_.identity();
  const PeerAdmission::Verdict verdict = admission_.take(from, process, message);
  if (verdict.is_other_site) {
    const NodeInfo* sender = shared_.options.topology->find_node(from);
    refuse_stranger(from, message.address, other_site_advice(sender, message.address));
  } else if (verdict.is_stranger) {
    refuse_stranger(from, message.address, verdict.needs_answer ? kBlankStranger : kForeignStranger);
  }
  if (const auto link = outgoing_.find(from); verdict.needs_answer && link != outgoing_.end()) {
    const TimePoint now = boot_now();
    link->second.call_now(now);
    announce(from, link->second, now);
  }
  publish_identity(before);
}

void PeerPort::refuse_stranger(NodeId from, const std::string& address, const std::string& why) {
  ++shared_.counters.peer_refused;
  const std::string where = parse_endpoint(address) ? " at " + address : "";
  strangers_.say(shared_, "ignoring node " + std::to_string(from.value) + where + ": " + why);
}

Link* PeerPort::link_of(NodeId from, std::string_view routing_id) {
  const auto link = outgoing_.find(from);
  if (from == shared_.options.self) {
    refuse("this node expects another node at this address, which is its own");
  } else if (link == outgoing_.end()) {
    refuse("its sender, node " + std::to_string(from.value) + ", is not in the topology");
  } else if (is_misdirected(routing_id, shared_.options.self)) {
    refuse("node " + std::to_string(from.value) +
           " expects another node at this address; is a host name out of date?");
  } else {
    return &link->second;
  }
  return nullptr;
}

void PeerPort::take(std::string_view routing_id, std::string_view bytes, std::vector<Envelope>& arrived) {
  auto message = open(bytes);
  if (!message) return;
  const NodeId from = message->from;
  const std::uint64_t process = process_in(routing_id);
  if (process == kNoProcess)
    return refuse("node " + std::to_string(from.value) + " runs a release before " +
                  to_string(kOldestSupportedRelease));
  if (const auto* identity = std::get_if<peer::Identity>(&message->body))
    return take_identity(from, process, *identity);
  const std::size_t connection = std::hash<std::string_view>{}(routing_id);
  // An introduction corrects a node that has the wrong id, or is in a second cluster. The node checks it.
  const auto* chosen = std::get_if<peer::RegisterChosen>(&message->body);
  const bool is_from_unknown_node = chosen != nullptr && !outgoing_.contains(from);
  if (chosen != nullptr && (chosen->ballot == Ballot{} || (is_from_unknown_node && layout_ == 0)))
    return report_introduction(from, process, chosen->topology, arrived);
  const TimePoint now = boot_now();
  if (!admission_.admits(from, process)) {
    ++shared_.counters.peer_refused;
    return;
  }
  if (is_from_unknown_node) return deliver(std::move(*message), arrived);
  Link* const known = link_of(from, routing_id);
  if (known == nullptr) return;
  Link& link = *known;
  if (link.greeting.heard_through(connection, process)) {
    if (link.is_open()) link.call_now(now);  // it may have restarted
    link.pieces.clear();
    link.arriving.clear();
  }
  link.heard(now);
  if (const auto* hello = std::get_if<peer::Hello>(&message->body)) {
    link.greeting.got(*hello, now);
    // It asks again if it has refused this node's messages.
    if (hello->asks) announce(from, link, now);
  } else if (const auto* receipt = std::get_if<peer::PieceReceipt>(&message->body)) {
    link.pieces.got(*receipt, now);
    for (const Question& question : link.pieces.report_slow_answers(now)) {
      shared_.slow_links.note(link.node_name, now);
      if (const auto shard = pulled_shard(question))
        arrived.push_back(transfer_notice(from, {shared_.options.self, Role::member, *shard}));
    }
    send_pieces(link, now);
  } else if (const auto* piece = std::get_if<peer::Piece>(&message->body)) {
    take(link, *piece, now, arrived);
    if (link.arriving.is_notice_due(now))
      arrived.push_back(transfer_notice(from, {shared_.options.self, Role::watcher, {}}));
  } else {
    deliver(std::move(*message), arrived);
  }
}

void PeerPort::take(Link& link, const peer::Piece& piece, TimePoint now, std::vector<Envelope>& arrived) {
  std::optional<peer::PieceReceipt> receipt;
  const auto whole = link.arriving.take(piece, receipt);
  if (receipt) send_whole(link, *receipt, now);
  if (piece.offset == 0) link.arrival_began = now;
  if (receipt && now - link.arrival_began >= kSlowAnswer) shared_.slow_links.note(link.node_name, now);
  if (!whole) return;
  auto message = open(*whole);
  if (!message || !outgoing_.contains(message->from)) return;
  if (whole->size() >= kSpeedProofBytes && now - link.arrival_began <= kSpeedProofTime)
    fast_senders_.push_back(message->from);
  deliver(std::move(*message), arrived);
}

std::optional<peer::Message> PeerPort::open(std::string_view bytes) {
  auto message = peer::decode(bytes);
  if (!message) {
    refuse(message.error().message);
  } else if (message->topology_id != shared_.options.topology->id) {
    const auto* identity = std::get_if<peer::Identity>(&message->body);
    identity != nullptr ? refuse_stranger(message->from, identity->address, kForeignStranger)
                        : refuse("the sender belongs to another cluster");
  } else {
    return std::move(*message);
  }
  return std::nullopt;
}

void PeerPort::deliver(peer::Message message, std::vector<Envelope>& arrived) {
  const Route route = std::visit([](const auto& one) { return route_of(one); }, message.body);
  auto body = move_alternative<Message>(message.body);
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
  auto body = move_alternative<peer::Body>(message);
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
  greet(to.node, link, now);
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

void PeerPort::announce(NodeId node, Link& link, TimePoint now) {
  send_whole(link, identity_for(node), now);
  send_whole(link, peer::Hello{peer::kNewestFeature, false}, now);
}

void PeerPort::greet(NodeId node, Link& link, TimePoint now) {
  if (!link.is_open()) link.open(now);
  if (!link.greeting.is_due(now)) return;
  // The other node may have learned more since it last refused this one.
  if (link.is_connected()) send_whole(link, identity_for(node), now);
  if (send_whole(link, peer::Hello{peer::kNewestFeature, true}, now)) link.greeting.asked(now);
}

void PeerPort::tidy() {
  const TimePoint now = boot_now();
  std::vector<NodeId> silent;
  for (const NodeId node : watched_) {
    Link& link = outgoing_.at(node);
    if (layout_ != 0 && (node == kFirstNode || !link.is_open())) link.call_now(now);
    if (now - link.heard_at() >= kSilentPeerAfter) silent.push_back(node);
  }
  if (shared_.options.on_silent_nodes) shared_.options.on_silent_nodes(std::move(silent));
  for (auto& [node, link] : outgoing_) {
    link.tidy(now);
    if (!link.is_open()) continue;
    greet(node, link, now);
    if (admission_.identity().is_blank() && link.is_connected())
      send_whole(link, identity_for(node), now);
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
