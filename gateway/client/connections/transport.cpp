#include "gateway/client/connections/transport.hpp"

#include <algorithm>
#include <deque>
#include <linux/tcp.h>
#include <map>
#include <mutex>
#include <netinet/in.h>
#include <optional>
#include <set>
#include <sys/socket.h>
#include <utility>
#include <vector>
#include <zmq.hpp>

#include "gateway/client/connections/dialer.hpp"
#include "gateway/client/connections/process_bound.hpp"
#include "messages/rpc.hpp"
#include "topology/resolver.hpp"

namespace dkv::client {

namespace {

using namespace std::chrono_literals;

// Messages taken from one node before the others have their turn.
constexpr int kBurst = 256;
constexpr auto kLongestWait = 1h;
// Each late request asks for a sample, which costs system calls.
constexpr auto kSamplePause = 50ms;
// After a failed attempt to connect to a node or to confirm it.
constexpr auto kReconnectPause = 100ms;
// For the answer that identifies a node, and for the last answers on a connection that is being replaced.
constexpr auto kAnswerTimeout = 3s;
constexpr auto kUnreachableFor = 1s;
// Further operations wait here and are withdrawn in time, or the node would get every retry when it returns.
constexpr std::size_t kMaxSentInSilence = 64;
// Of the requests that a node's own client has given up. No memory budget covers them.
constexpr std::size_t kMaxAbandonedBytes = std::size_t{2} << 20;
// Below this size a copy is cheaper than sharing the buffer with libzmq's I/O thread.
constexpr std::size_t kZeroCopyBytes = std::size_t{16} << 10;

zmq::message_t to_zmq_message(std::string bytes) {
  if (bytes.size() < kZeroCopyBytes) return {bytes.data(), bytes.size()};
  auto owner = std::make_unique<std::string>(std::move(bytes));
  const auto free_owner = [](void*, void* hint) { delete static_cast<std::string*>(hint); };
  zmq::message_t message(owner->data(), owner->size(), free_owner, owner.get());
  static_cast<void>(owner.release());
  return message;
}

std::chrono::milliseconds wait_time(Time now, Time until) {
  return std::chrono::ceil<std::chrono::milliseconds>(
      std::clamp<Clock::duration>(until - now, 0ms, kLongestWait));
}

/// All clients of a process share one context, and so one I/O thread; the last of them ends it.
std::shared_ptr<zmq::context_t> shared_context() {
  static std::mutex mutex;
  static std::weak_ptr<zmq::context_t> current;
  // A child lacks the context's threads, and the one that may hold the mutex.
  [[maybe_unused]] static const int registered = ::pthread_atfork(nullptr, nullptr, [] {
    std::construct_at(&mutex);
    std::construct_at(&current);
  });
  const std::lock_guard lock(mutex);
  auto context = current.lock();
  if (!context) {
    context = make_process_bound<zmq::context_t>(1);
    // The default of 1,023 sockets is not enough for many threads with a client each.
    context->set(zmq::ctxopt::max_sockets, 16384);
    current = context;
  }
  return context;
}

zmq::message_t identify_request() {
  return to_zmq_message(rpc::encode(rpc::topology_request(Transport::kIdentifyRequest)));
}

}  // namespace

struct Transport::Connection {
  struct Unsent {
    std::uint64_t id = 0;
    zmq::message_t bytes;
    Membership required = Membership::confirmed;
  };

  std::string endpoint;
  bool is_local = false;  // it has no socket
  bool spares_silent_node = false;  // not among nodes, where a probe would delay unrelated callers
  Destination destination;
  Time connected_at{};
  Time check_name_at{};
  std::optional<Dialer> dialer;  // until there is a socket
  std::optional<zmq::socket_t> socket;
  int descriptor = -1;                   // of its TCP connection, once a message has arrived
  std::optional<Membership> membership;  // of the node behind this socket
  Time next_step{};                      // when to connect, or to identify the node
  std::size_t unanswered = 0;            // requests on this socket
  std::optional<Time> replace_by;        // this socket's login or address is out of date
  bool has_failed = false;               // the last attempt to connect or to log in
  std::string refusal;                   // its cause, if that lies in the credentials
  bool is_unknown_server = false;        // see Dialer
  bool is_member = false;                // a topology has had this address
  bool has_answered = false;             // ever
  bool is_silent = false;
  std::size_t sent_in_silence = 0;  // on this socket
  std::size_t abandoned_bytes = 0;  // on this socket, since the node last identified itself
  std::uint64_t newest_answer = 0;
  TransferMeter meter;
  Time next_sample{};
  std::optional<Time> unreachable_at;
  std::deque<Unsent> unsent;
  std::uint64_t last_id = 0;
  std::uint64_t lost_upto = 0;              // the last id before the socket was last closed
  std::vector<std::uint64_t> carried_over;  // ids that were unsent then, in ascending order

  bool is_connected() const {
    if (is_local) return true;
    return socket ? is_writable(*socket) : dialer && dialer->is_connected();
  }
  bool permits(Membership required) const {
    if (required == Membership::confirmed && sent_in_silence >= kMaxSentInSilence) return false;
    return socket && !replace_by && membership.value_or(Membership::foreign) >= required;
  }
  bool is_closed() const { return !socket && !dialer; }

  Result<void> open(zmq::context_t& context, int max_replies, CredentialsSource& credentials) {
    try {
      dialer.emplace(context, endpoint, destination, max_replies, credentials);
    } catch (const zmq::error_t& error) {
      close({});
      // An interrupted attempt is repeated; any other error lies in the endpoint.
      if (error.num() != EINTR) {
        record_failure();
        return Error{Errc::bad_request,
                     "cannot connect to '" + endpoint + "': " + error.what() + " (an endpoint is HOST:PORT)"};
      }
    }
    return {};
  }

  /// Starts to replace a socket whose host name now leads elsewhere.
  void follow_name(Time now) {
    if (!socket || replace_by || now < check_name_at) return;
    // A new socket may have the last known address, and lead to a node that redirects everything back to it.
    if (now >= connected_at + kAnswerTimeout) check_name_at = now + kReconnectPause;
    if (destination.has_moved()) replace_by = now + kAnswerTimeout;
  }

  void close(Time reopen_at) {
    dialer.reset();
    socket.reset();
    descriptor = -1;
    meter = {};
    membership.reset();
    replace_by.reset();
    unanswered = sent_in_silence = abandoned_bytes = 0;
    next_step = reopen_at;
    lost_upto = last_id;
    carried_over.clear();
    for (const Unsent& message : unsent) carried_over.push_back(message.id);
  }

  void record_failure(std::string refused_because = {}, bool is_unknown = false) {
    has_failed = true;
    is_unknown_server = is_unknown;
    refusal = std::move(refused_because);
  }

  /// Requires a dialer.
  Dialer::State dial(Time now) {
    const Dialer::State state = dialer->advance(now);
    if (state == Dialer::State::connected) {
      socket = dialer->take_socket();
      dialer.reset();
      next_step = connected_at = check_name_at = now;
      has_failed = false;
      refusal.clear();
    } else if (state != Dialer::State::dialing) {
      record_failure(dialer->refusal(), dialer->is_unknown_server());
      close(now + kReconnectPause);
    }
    return state;
  }

  /// Takes the next step towards sending what waits. False if the connection has failed. Requires a socket.
  bool advance(Time now) {
    if (!is_connected()) {
      close(now);
      return false;
    }
    if (replace_by) return true;
    // Once a send has failed, all do: so messages with the same requirement keep their order.
    bool is_open = true;
    for (auto at = unsent.begin(); is_open && at != unsent.end();) {
      if (!permits(at->required)) {
        ++at;
      } else if (try_send(at->bytes)) {
        at = unsent.erase(at);
      } else {
        is_open = false;
      }
    }
    if (!is_open) {
      next_step = now;
    } else if (!unsent.empty()) {
      identify_if_due(now);
    }
    return true;
  }

  void identify_if_due(Time now) {
    if (now < next_step) return;
    zmq::message_t request = identify_request();
    if (try_send(request)) next_step = now + kAnswerTimeout;
  }

  /// Returns false and keeps the message if there is no connection, or a signal arrived.
  bool try_send(zmq::message_t& message) {
    if (zmq_msg_send(message.handle(), socket->handle(), ZMQ_DONTWAIT) < 0) return false;
    ++unanswered;
    if (is_silent && spares_silent_node) ++sent_in_silence;
    return true;
  }

  /// Zeros without a connection: libzmq has closed the descriptor then, and the program may have reused it.
  tcp_info statistics() const {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (descriptor >= 0 && is_connected()) ::getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size);
    return info;
  }

  /// The next message, if one is there. A message of several parts is none of ours: it comes out empty.
  bool next(zmq::message_t& message, zmq::recv_flags flags = zmq::recv_flags::dontwait) {
    if (!socket->recv(message, flags)) return false;
    if (descriptor < 0) descriptor = zmq_msg_get(message.handle(), ZMQ_SRCFD);
    if (unanswered > 0) --unanswered;
    has_answered = true;
    is_silent = false;
    // If only one of its shards is silent, the next probe must not wait for this one's timeout.
    if (std::exchange(sent_in_silence, 0) >= kMaxSentInSilence) next_step = {};
    if (!message.more()) return true;
    while (message.more() && socket->recv(message, zmq::recv_flags::dontwait)) {
    }
    message.rebuild();
    return true;
  }
};

struct Transport::State {
  // The context is declared first, so that it outlives the sockets.
  std::shared_ptr<zmq::context_t> context = shared_context();
  int max_replies = 0;
  CredentialsSource credentials;
  LocalNode* local = nullptr;
  std::deque<Connection> connections;  // by Peer; a deque, whose elements stay put while a handler adds some
  std::map<std::string, Peer, std::less<>> numbers;
  std::vector<zmq::pollitem_t> items;
  std::vector<std::size_t> polled;  // whose items these are
  std::vector<Peer> unreachable;
  std::set<Peer> refusing;

  void note_unreachable(Peer peer) {
    const auto& unsent = connections[peer.value].unsent;
    const auto needs_member = [](const auto& message) { return message.required == Membership::confirmed; };
    if (std::none_of(unsent.begin(), unsent.end(), needs_member)) return;
    connections[peer.value].unreachable_at = Clock::now();
    connections[peer.value].is_silent = true;
    unreachable.push_back(peer);
  }

  /// Empty unless a seed has answered, and no address of the topology ever has.
  std::string tunnel_advice() const {
    const auto is_reached = [](const Connection& one) { return one.is_member && one.has_answered; };
    const auto seed = std::ranges::find_if(connections, &Connection::has_answered);
    if (seed == connections.end() || std::ranges::any_of(connections, is_reached)) return {};
    return "; only " + seed->endpoint +
           " has answered. This client must reach each node at the address that the cluster advertises. "
           "Run it inside the cluster's network, or use HTTP through a tunnel";
  }

  void note_refusal(Peer peer) {
    connections[peer.value].unreachable_at = Clock::now();
    refusing.insert(peer);
  }

  /// For a connection that has messages waiting. Returns when it is due again.
  Time advance(Peer peer, Time now) {
    Connection& connection = connections[peer.value];
    if (connection.replace_by && (connection.unanswered == 0 || now >= *connection.replace_by))
      connection.close(now);
    if (connection.is_closed() && now >= connection.next_step &&
        !connection.open(*context, max_replies, credentials))
      connection.close(now + kReconnectPause);
    if (connection.dialer) {
      const Dialer::State state = connection.dial(now);
      if (state == Dialer::State::failed) note_unreachable(peer);
      if (state == Dialer::State::refused) {
        note_refusal(peer);
        return now;
      }
    }
    if (connection.socket && !connection.advance(now)) note_unreachable(peer);
    if (connection.unsent.empty()) return Time::max();
    // The loss of a connection wakes nobody.
    const Time check_at = now + kReconnectPause;
    if (connection.dialer) return std::min(connection.dialer->due_at(now), check_at);
    return connection.replace_by ? check_at : std::min(connection.next_step, check_at);
  }

  /// Whether nothing but a message from this peer needs attention.
  bool can_block_on(Peer peer) const {
    return local == nullptr && connections[peer.value].permits(Membership::confirmed) &&
           unreachable.empty() &&
           std::all_of(connections.begin(), connections.end(),
                       [](const Connection& one) { return one.unsent.empty(); });
  }

  /// Returns the time by which the poll must end.
  Time prepare_items(Time now, Time until) {
    items.clear();
    polled.clear();
    for (std::size_t i = 0; i < connections.size(); ++i) {
      Connection& connection = connections[i];
      if (!connection.unsent.empty()) until = std::min(until, advance(Peer{i}, now));
      if (connection.socket) {
        items.push_back({connection.socket->handle(), 0, ZMQ_POLLIN, 0});
      } else if (connection.dialer && !connection.unsent.empty()) {
        connection.dialer->add_poll_items(items);
      }
      polled.resize(items.size(), i);
    }
    if (local != nullptr) items.push_back({nullptr, local->descriptor(), ZMQ_POLLIN, 0});
    return unreachable.empty() ? until : now;
  }
};

Transport::Transport(int max_replies, CredentialsSource credentials, LocalNode* local)
    : state_(std::make_unique<State>()) {
  state_->max_replies = local != nullptr ? local->max_queued_replies() : max_replies;
  state_->credentials = std::move(credentials);
  state_->local = local;
  if (local != nullptr) state_->connections[peer(local->endpoint())->value].is_local = true;
}
Transport::~Transport() = default;

bool Transport::has_credentials() const { return state_->credentials.is_configured(); }

Result<Peer> Transport::peer(const std::string& endpoint) {
  if (const auto found = state_->numbers.find(endpoint); found != state_->numbers.end()) return found->second;
  if (state_->connections.size() >= kMaxPeers) {
    return Error{Errc::overloaded, "the limit of 2048 endpoints was reached; create a new client"};
  }
  const Peer number{state_->connections.size()};
  Connection& connection = state_->connections.emplace_back();
  connection.endpoint = endpoint;
  connection.spares_silent_node = state_->local == nullptr;
  connection.destination = Destination(endpoint);
  state_->numbers.emplace(endpoint, number);
  return number;
}

const std::string& Transport::endpoint(Peer peer) const { return state_->connections[peer.value].endpoint; }

Result<void> Transport::send(Peer peer, std::uint64_t id, std::string bytes, Membership required) {
  Connection& connection = state_->connections[peer.value];
  if (connection.is_closed() && Clock::now() >= connection.next_step) {
    auto opened = connection.open(*state_->context, state_->max_replies, state_->credentials);
    if (!opened) return opened;
  }
  if (!connection.destination.name().empty()) connection.follow_name(Clock::now());
  connection.last_id = id;
  zmq::message_t message = to_zmq_message(std::move(bytes));
  // In the order of sending: nothing overtakes what still waits.
  if (connection.unsent.empty() && connection.permits(required) && connection.try_send(message)) return {};
  connection.unsent.push_back({id, std::move(message), required});
  return {};
}

void Transport::identify(Peer peer, Membership membership) {
  Connection& connection = state_->connections[peer.value];
  if (connection.membership == Membership::confirmed) return;
  connection.membership = membership;
  connection.next_step = Clock::now() + kReconnectPause;
  connection.unreachable_at.reset();
  if (membership != Membership::confirmed) state_->note_unreachable(peer);
}

void Transport::forget_identities() {
  for (Connection& connection : state_->connections) connection.membership.reset();
}

std::vector<Peer> Transport::take_unreachable() { return std::exchange(state_->unreachable, {}); }

bool Transport::was_unreachable(Peer peer) const {
  const auto& at = state_->connections[peer.value].unreachable_at;
  return at && Clock::now() < *at + kUnreachableFor;
}

void Transport::log_in_again(Peer peer) {
  Connection& connection = state_->connections[peer.value];
  if (connection.replace_by) return;
  state_->credentials.reload();
  connection.replace_by = Clock::now() + kAnswerTimeout;
  connection.record_failure(state_->credentials.why_login_fails(connection.endpoint));
  state_->note_refusal(peer);
}

std::vector<Peer> Transport::take_refusing() {
  std::vector<Peer> peers(state_->refusing.begin(), state_->refusing.end());
  state_->refusing.clear();
  return peers;
}

bool Transport::is_refusing(Peer peer) const {
  const Connection& connection = state_->connections[peer.value];
  const auto accepts = [](const Connection& other) { return other.refusal.empty() && other.is_connected(); };
  if (connection.is_unknown_server && std::ranges::any_of(state_->connections, accepts)) return false;
  return !connection.refusal.empty();
}

bool Transport::has_failed(Peer peer) const { return state_->connections[peer.value].has_failed; }

std::string Transport::obstacle(Peer peer) const {
  const Connection& connection = state_->connections[peer.value];
  if (!connection.refusal.empty()) return connection.refusal;
  if (connection.membership == Membership::foreign)
    return connection.endpoint + " belongs to another cluster";
  if (connection.membership == Membership::unconfirmed)
    return connection.endpoint + " has not joined this client's cluster";
  if (connection.is_connected()) return "no answer from " + connection.endpoint;
  const Destination& destination = connection.destination;
  const std::string why =
      destination.is_pending() ? "still resolving " + destination.name() : destination.problem();
  return "no connection to " + connection.endpoint + (why.empty() ? "" : " (" + why + ")") +
         (connection.is_member ? state_->tunnel_advice() : "");
}

void Transport::add_members(const std::vector<Peer>& members) {
  for (const Peer peer : members) state_->connections[peer.value].is_member = true;
}

bool Transport::is_connected(Peer peer) const { return state_->connections[peer.value].is_connected(); }

Delivery Transport::delivery_of(Peer peer, std::uint64_t id) const {
  const Connection& connection = state_->connections[peer.value];
  if (id <= connection.lost_upto && !std::ranges::binary_search(connection.carried_over, id))
    return Delivery::lost;
  if (connection.is_connected()) return Delivery::connected;
  return connection.unsent.empty() ? Delivery::lost : Delivery::unconnected;
}

const TransferMeter& Transport::measure(Peer peer) {
  Connection& connection = state_->connections[peer.value];
  if (const Time now = Clock::now(); now >= connection.next_sample) {
    const tcp_info info = connection.statistics();
    connection.meter.sample({info.tcpi_bytes_acked, info.tcpi_bytes_received, info.tcpi_notsent_bytes != 0},
                            connection.last_id, now);
    connection.next_sample = now + kSamplePause;
  }
  return connection.meter;
}

void Transport::note_answer(Peer peer, std::uint64_t id) {
  Connection& connection = state_->connections[peer.value];
  if (id == kIdentifyRequest) {  // the node has read all that was sent before it
    connection.abandoned_bytes = 0;
    return;
  }
  connection.newest_answer = std::max(connection.newest_answer, id);
  connection.is_silent = false;
  connection.meter.on_answer(id, connection.unanswered == 0);
}

std::uint64_t Transport::newest_answer(Peer peer) const {
  return state_->connections[peer.value].newest_answer;
}

void Transport::note_abandoned(Peer peer, std::size_t bytes) {
  Connection& connection = state_->connections[peer.value];
  if (connection.spares_silent_node || !connection.socket) return;
  if (connection.abandoned_bytes >= kMaxAbandonedBytes) return;
  connection.abandoned_bytes += bytes;
  if (connection.abandoned_bytes >= kMaxAbandonedBytes) connection.next_step = {};
}

bool Transport::is_backed_up(Peer peer) {
  Connection& connection = state_->connections[peer.value];
  if (connection.abandoned_bytes < kMaxAbandonedBytes || !connection.is_connected()) return false;
  connection.identify_if_due(Clock::now());
  return true;
}

void Transport::note_silence(Peer peer) { state_->connections[peer.value].is_silent = true; }

bool Transport::is_silent(Peer peer) const { return state_->connections[peer.value].is_silent; }

std::uint64_t Transport::retransmissions(Peer peer) const {
  return state_->connections[peer.value].statistics().tcpi_total_retrans;
}

void Transport::disconnect(Peer peer) {
  Connection& connection = state_->connections[peer.value];
  connection.unsent.clear();
  connection.close({});
}

bool Transport::has_unsent(Peer peer) const { return !state_->connections[peer.value].unsent.empty(); }

bool Transport::withdraw(Peer peer, std::uint64_t id) {
  auto& unsent = state_->connections[peer.value].unsent;
  const auto removed = std::erase_if(unsent, [id](const auto& message) { return message.id == id; });
  return removed != 0;
}

void Transport::receive(Time until, const std::function<void(Peer, std::string_view)>& handler,
                        std::optional<Peer> only) {
  try {
    const Time now = Clock::now();
    zmq::message_t message;
    if (only && until > now && state_->can_block_on(*only)) {
      Connection& connection = state_->connections[only->value];
      connection.socket->set(zmq::sockopt::rcvtimeo, static_cast<int>(wait_time(now, until).count()));
      if (connection.next(message, zmq::recv_flags::none))
        handler(*only, {message.data<char>(), message.size()});
      return;
    }
    const auto wait = wait_time(now, state_->prepare_items(now, until));
    if (state_->local != nullptr) state_->local->flush();
    zmq::poll(state_->items, wait);
    for (std::size_t i = 0; i < state_->polled.size(); ++i) {
      Connection& connection = state_->connections[state_->polled[i]];
      if ((state_->items[i].revents & ZMQ_POLLIN) == 0 || !connection.socket) continue;
      for (int taken = 0; taken < kBurst && connection.next(message); ++taken) {
        handler(Peer{state_->polled[i]}, {message.data<char>(), message.size()});
      }
    }
  } catch (const zmq::error_t& error) {
    // A signal; the caller asks again. Nothing else can befall sockets of our own.
    DKV_ASSERT(error.num() == EINTR);
  }
}

}  // namespace dkv::client
