#include "actors/runtime/zmq/peer/event_port.hpp"

#include <algorithm>

#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "messages/limits.hpp"

namespace dkv::runtime {

namespace {

/// A larger frame would take so long on a slow link that heartbeats were missed. Only a frame with a large
/// event in it can be larger.
constexpr std::size_t kMaxPublishedBytes = 2 * kTargetFrameBytes;
/// From the first piece of a frame to its last.
constexpr Duration kLongestFrameTransfer = 300ms;
/// After this long without a large frame, the link must prove its speed again.
constexpr Duration kFastLinkMemory = 10s;
/// A link may be fast enough for the proof, but not for the largest frames.
constexpr Duration kSlowLinkMemory = 1min;
/// Frames queued for one subscriber, for each shard. One that is further behind pulls from the log.
constexpr std::size_t kFramesPerShard = 256;
/// The frames of more shards do not come any faster.
constexpr std::size_t kMaxQueuedShards = 16;
/// A connection that ends sooner is not replaced at once, so a publisher cannot make a subscriber spin.
constexpr Duration kStableAfter = 1s;
/// A primary of this cluster has called the peer port by then.
constexpr Duration kAdmittedWithin = 3s;
/// No shard has this id. The welcome is its heartbeat, with the process number as the epoch.
constexpr ShardId kWelcomeShard{0};

// TCP detects dead peers here. ZeroMQ heartbeats would wake idle nodes, and libzmq 4.3 asserts if it handles
// one on a connection that was reset while its receive queue was full.
constexpr SocketOptions kPublisherSocket{
    .type = zmq::socket_type::pub,
    .max_part_bytes = 1'024,  // subscribers send only topics
    .stall_timeout = 4s,
};
constexpr SocketOptions kSubscriberSocket{
    .type = zmq::socket_type::sub,
    .max_part_bytes = kMaxMessageBytes,
    .send_queue = 0,  // no limit: a topic that did not fit would be lost
    .stall_timeout = 4s,
    .keepalive = 2s,
};

/// For a node's even share of the primaries. libzmq gives each connection the limit from before the bind.
int frame_queue_for(const Topology& topology) {
  const std::size_t shards = (topology.shards.size() + topology.nodes.size() - 1) / topology.nodes.size();
  return static_cast<int>(kFramesPerShard * std::clamp<std::size_t>(shards, 1, kMaxQueuedShards));
}

}  // namespace

EventPort::EventPort(zmq::context_t& context, Shared& shared, const PeerAdmission& admission)
    : context_(context),
      shared_(shared),
      admission_(admission),
      topology_(shared.options.topology),
      publisher_(make_socket(context, kPublisherSocket)),
      guard_(guard_port(shared, publisher_, "events", PortGuard::Admits::nodes)) {
  publisher_.set(zmq::sockopt::sndhwm, frame_queue_for(*topology_));
  // libzmq's PUB is an XPUB that cannot receive, so it has this option too.
  publisher_.set(zmq::sockopt::xpub_welcome_msg,
                 *FramePacker().finish(kWelcomeShard, Epoch{admission.process()}, {}, {}));
}

Result<void> EventPort::bind() { return bind_socket(publisher_, shared_.self().events, "events"); }

void EventPort::publish(const FrameBytes& frame) {
  const FrameBytes announcement = frame->size() > kMaxPublishedBytes ? announcement_of(frame) : nullptr;
  const std::lock_guard lock(publishing_);
  // PUB never reports a full queue: it drops the frame for that subscriber.
  if (frame->size() < kMinCountedBytes) {
    send_part(publisher_, copied_message(*frame));
  } else if (announcement) {
    if (frame->size() <= unread_->available() / 2) publish_pieces(frame);  // the rest is for small frames
    send_part(publisher_, copied_message(*announcement));
  } else if (frame->size() <= unread_->available()) {
    send_part(publisher_, counted_message(frame, *frame, unread_));
  } else {
    // One slow subscriber can fill the queue. The others must not wait for the next heartbeat.
    send_part(publisher_, copied_message(*announcement_of(frame)));
    ++shared_.counters.frames_unsent;
    unsent_.say(shared_, "replication queue is full; replicas will fetch the skipped frames from the log");
  }
}

void EventPort::publish_pieces(const FrameBytes& frame) {
  for (const FramePiece& piece : pieces_of_frame(*frame, kTargetFrameBytes)) {
    send_part(publisher_, copied_message(piece.header), true);
    send_part(publisher_, counted_message(frame, piece.bytes, unread_));
  }
}

void EventPort::set_topic(Subscription& subscription, auto option, const std::string& topic) {
  if (!subscription.reader) return;
  subscription.connection->socket().set(option, topic);
  if (subscription.takes_pieces_until) subscription.connection->socket().set(option, piece_topic_of(topic));
  subscription.reader->awaited().touched();
}

void EventPort::set_piece_topics(Subscription& subscription, auto option) {
  if (!subscription.reader) return;
  for (const auto& [topic, member] : subscription.members)
    subscription.connection->socket().set(option, piece_topic_of(topic));
  subscription.reader->awaited().touched();
}

void EventPort::allow_pieces(NodeId node) {
  const auto found = std::ranges::find(subscriptions_, node, &Subscription::node);
  if (found == subscriptions_.end() || boot_now() < found->refuses_pieces_until) return;
  if (!std::exchange(found->takes_pieces_until, boot_now() + kFastLinkMemory))
    set_piece_topics(*found, zmq::sockopt::subscribe);
}

/// The link has become slow. A new connection drops the pieces that are queued.
void EventPort::drop_pieces(Subscription& subscription) {
  shared_.log(LogLevel::info, "large writes from " + subscription.endpoint +
                                  " arrive slowly; fetching them on request for a minute");
  subscription.refuses_pieces_until = boot_now() + kSlowLinkMemory;
  subscription.takes_pieces_until.reset();
  subscription.reader.reset();
  subscription.connection.reset();
  connect(subscription);
}

void EventPort::subscribe(const Address& member, NodeId node) {
  auto found = std::ranges::find(subscriptions_, node, &Subscription::node);
  if (found == subscriptions_.end())
    found = subscriptions_.insert(
        found, Subscription{node, Dialer(context_, shared_, cannot_connect_), FrameAssembler(unread_)});
  const std::string topic = topic_of(member.shard);
  if (!found->members.emplace(topic, member).second) return;
  set_topic(*found, zmq::sockopt::subscribe, topic);
  connect(*found);
}

void EventPort::end_subscriptions(const Address& member) {
  if (member.role != Role::member) return;
  const std::string topic = topic_of(member.shard);
  for (Subscription& one : subscriptions_) {
    if (one.members.erase(topic) != 0) set_topic(one, zmq::sockopt::unsubscribe, topic);
  }
  std::erase_if(subscriptions_, [](const Subscription& one) { return one.members.empty(); });
}

void EventPort::learn(TopologyPtr topology) {
  topology_ = std::move(topology);
  for (Subscription& one : subscriptions_) connect(one);
}

/// Where the publisher is now; anew, if the connection has ended.
void EventPort::connect(Subscription& subscription) {
  const NodeInfo* publisher = topology_->find_node(subscription.node);
  const std::string endpoint = publisher == nullptr ? "" : inner_addresses(*publisher).events;
  const TimePoint now = boot_now();
  auto& connection = subscription.connection;
  if (endpoint == subscription.endpoint && connection && subscription.dialer.may_keep(*connection)) {
    if (connection->refresh(now) != OutgoingSocket::State::closed) return;
    subscription.dialer.try_next(*connection);
  }
  subscription.reader.reset();
  subscription.end_frame();
  subscription.endpoint = endpoint;
  subscription.dialed_at = now;
  subscription.process = kNoProcess;
  SocketOptions options = kSubscriberSocket;
  options.receive_queue = static_cast<int>(shared_.options.received_messages);
  connection = endpoint.empty() ? nullptr : subscription.dialer.dial(options, endpoint, now);
  if (!connection) return;
  connection->socket().set(zmq::sockopt::subscribe, topic_of(kWelcomeShard));
  subscription.reader.emplace(connection->socket(), std::size_t{2});
  for (const auto& [topic, member] : subscription.members)
    set_topic(subscription, zmq::sockopt::subscribe, topic);
}

void EventPort::follow_connection(Subscription& subscription) {
  auto& connection = subscription.connection;
  if (!connection || !connection->state_changes().is_ready()) return;
  const TimePoint now = boot_now();
  if (connection->refresh(now) != OutgoingSocket::State::closed) return;
  const bool was_stable = connection->handshake() == OutgoingSocket::Handshake::succeeded &&
                          now >= subscription.dialed_at + kStableAfter;
  const bool has_candidate = subscription.dialer.try_next(*connection);
  subscription.reader.reset();
  connection.reset();
  if (has_candidate || was_stable) connect(subscription);
}

void EventPort::tidy() {
  if (guard_ != nullptr) guard_->disconnect_dropped_keys();
  for (Subscription& one : subscriptions_) {
    connect(one);
    if (boot_now() < one.takes_pieces_until.value_or(kNever)) continue;
    one.takes_pieces_until.reset();
    set_piece_topics(one, zmq::sockopt::unsubscribe);
  }
  const std::lock_guard lock(publishing_);
  poll_events(publisher_);
}

bool EventPort::awaits_lookup() const {
  return std::any_of(subscriptions_.begin(), subscriptions_.end(), [](const Subscription& one) {
    return !one.endpoint.empty() && one.dialer.awaits_lookup();
  });
}

void EventPort::add_awaited(std::vector<Awaited*>& all) {
  for (Subscription& one : subscriptions_) {
    if (!one.reader) continue;
    all.push_back(&one.reader->awaited());
    if (shared_.options.access) all.push_back(&one.connection->state_changes());
  }
}

void EventPort::drain(std::vector<Envelope>& arrived) {
  for (Subscription& one : subscriptions_) {
    if (one.reader && one.reader->awaited().is_ready())
      one.reader->read_burst([&](MessageParts parts) { take(one, parts, arrived); });
    // The next piece may take seconds. The primary's heartbeats on the peer port bring a turn before that.
    if (one.frame_due_at != kNever && boot_now() > one.frame_due_at) drop_pieces(one);
    if (shared_.options.access) follow_connection(one);
  }
}

FrameBytes EventPort::take_piece(Subscription& subscription, MessageParts parts) {
  const TimePoint now = boot_now();
  subscription.frame_due_at = std::min(subscription.frame_due_at, now + kLongestFrameTransfer);
  if (subscription.takes_pieces_until) subscription.takes_pieces_until = now + kFastLinkMemory;
  return subscription.assembler.add(parts[0].to_string_view(), parts[1].to_string_view());
}

void EventPort::take(Subscription& subscription, MessageParts parts, std::vector<Envelope>& arrived) {
  const std::string_view bytes = parts[0].to_string_view();
  const bool is_piece = parts.size() == 2 && is_piece_header(bytes);
  if (!is_piece && subscription.frame_due_at != kNever) subscription.end_frame();
  if (parts.size() != 1 && !is_piece) {
    ++shared_.counters.frames_refused;
    refused_.say(shared_, "ignored a multipart replication message from node " +
                              std::to_string(subscription.node.value));
  } else if (bytes.starts_with(topic_of(kWelcomeShard))) {
    if (const auto welcome = decode_frame(bytes)) subscription.process = welcome->epoch.value;
  } else if (admission_.admits(subscription.node, subscription.process)) {
    FrameBytes frame =
        is_piece ? take_piece(subscription, parts) : std::make_shared<const std::string>(bytes);
    if (!frame) return;
    subscription.frame_due_at = kNever;
    const auto found = subscription.members.find(std::string_view(*frame).substr(0, kTopicBytes));
    if (found == subscription.members.end()) return;  // it has just left
    const Address& member = found->second;
    arrived.push_back(
        {Address{subscription.node, Role::member, member.shard}, member, EventFrame{std::move(frame)}});
  } else {
    ++shared_.counters.frames_refused;
    if (boot_now() < subscription.dialed_at + kAdmittedWithin) return;
    refused_.say(shared_, "ignoring the publisher at " + subscription.endpoint +
                              ": it belongs to another cluster, or cannot reach this node's peer port");
  }
}

}  // namespace dkv::runtime
