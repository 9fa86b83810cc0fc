// A client's connections: one DEALER socket per node, opened when the first message goes there. Only
// transport.cpp and its dialer know ZeroMQ.
//
// What waits for a connection waits here and not in ZeroMQ, so that it can be withdrawn: a request that
// never left this process was certainly not executed, which is worth knowing of a write.
//
// Another cluster may take over a node's address. So a socket never reconnects by itself, and messages wait
// until the node behind a new connection has been identified by its topology.
//
// One thread only. Limits: kMaxPeers endpoints; messages of at most kMaxMessageBytes come in, a longer
// one ends its connection.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/client/connections/credentials_source.hpp"
#include "gateway/client/connections/local_node.hpp"
#include "gateway/client/connections/transfer_meter.hpp"
#include "messages/result.hpp"
#include "topology/lineage.hpp"

namespace dkv::client {

using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;

/// An endpoint, numbered in the order of first use.
struct Peer {
  std::size_t value = 0;
  auto operator<=>(const Peer&) const = default;
};

/// Whether a message can still be answered.
enum class Delivery : std::uint8_t {
  connected,    ///< its connection is up
  unconnected,  ///< there is no connection, and messages wait for one; this may be one of them
  lost,         ///< it left on a connection that has ended. A new one may exist already
};

class Transport {
 public:
  /// Twice the nodes of the largest cluster; a hostile MOVED cannot make us open more.
  static constexpr std::size_t kMaxPeers = 2048;
  /// The id of the topology request that identifies a node. Pass the outcome to identify().
  static constexpr std::uint64_t kIdentifyRequest = UINT64_MAX;
  /// The LocalNode, if there is one. It counts as connected, and receive() returns when it has a reply.
  /// Messages to and from it do not pass through here.
  static constexpr Peer kLocalPeer{0};

  /// `max_replies`: how many messages may wait to be received from one node; the requests in flight.
  /// `local` is optional, and must outlive the transport.
  explicit Transport(int max_replies, CredentialsSource credentials = {}, LocalNode* local = nullptr);
  /// Closes every connection; what was not sent is dropped.
  ~Transport();
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  bool has_credentials() const;

  /// The number of "host:port". Errors: overloaded when there are kMaxPeers already.
  Result<Peer> peer(const std::string& endpoint);
  const std::string& endpoint(Peer peer) const;

  /// Hands the message to ZeroMQ, now or in receive() once there is a connection. `id` is for withdraw().
  /// Errors: bad_request when the endpoint is not one that can be connected to.
  /// The message goes only to a node whose membership is at least `required`.
  Result<void> send(Peer peer, std::uint64_t id, std::string bytes, Membership required);
  /// Records who is behind the connection. Call it from the handler of receive().
  void identify(Peer peer, Membership membership);
  /// Every node must be identified again before it gets another message.
  void forget_identities();
  /// The peers that, since the last call, could not be reached or confirmed while a message waited for that.
  std::vector<Peer> take_unreachable();
  /// Whether take_unreachable() has named it within the last second.
  bool was_unreachable(Peer peer) const;
  /// Call it when the peer answers `unauthenticated`. Rereads the credentials, and replaces the connection
  /// once its other requests are answered.
  void log_in_again(Peer peer);
  /// The peers that have refused a login since the last call.
  std::vector<Peer> take_refusing();
  /// Whether the last login was refused. obstacle() then names the cause. An unknown server key does not
  /// count while another node accepts the credentials: another cluster may have taken over the address.
  bool is_refusing(Peer peer) const;
  /// Whether the last attempt to connect or to log in has failed.
  bool has_failed(Peer peer) const;
  /// The addresses in the topology, so that obstacle() can explain when only a seed is reachable.
  void add_members(const std::vector<Peer>& members);
  /// Why messages to the peer have not left, for people.
  std::string obstacle(Peer peer) const;
  /// Whether there is a connection just now. Without one, no answer to what was sent can come any more.
  bool is_connected(Peer peer) const;
  /// For a message that was sent and is unanswered. Requires that ids rise.
  Delivery delivery_of(Peer peer, std::uint64_t id) const;
  /// Samples the connection's traffic. Call it a few times a second while a reply is late.
  const TransferMeter& measure(Peer peer);
  /// Call it for each reply.
  void note_answer(Peer peer, std::uint64_t id);
  /// The highest id that note_answer() has got.
  std::uint64_t newest_answer(Peer peer) const;
  /// A request of this size was sent, and is no longer awaited. ZeroMQ may still hold it.
  void note_abandoned(Peer peer, std::size_t bytes);
  /// Whether a node's own client has abandoned so much that it must send the peer no more operations. It
  /// asks the peer to identify itself, and the answer shows that all has been read.
  bool is_backed_up(Peer peer);
  /// A request has timed out. The peer is_silent() until any message comes from it.
  void note_silence(Peer peer);
  bool is_silent(Peer peer) const;
  /// How many TCP segments this side has sent again on the connection. Call it from the handler of receive().
  std::uint64_t retransmissions(Peer peer) const;
  /// Closes the connection, and drops what waits for it. Do not call it from the handler of receive().
  void disconnect(Peer peer);
  /// Whether something waits for a connection to it.
  bool has_unsent(Peer peer) const;
  /// Takes back a message that was not handed to ZeroMQ yet: true means that it will never be sent.
  bool withdraw(Peer peer, std::uint64_t id);

  /// Waits until something arrived or until `until`, and passes on what is there. The bytes live during
  /// the call only; the handler may send(). Also returns early for no reason, as when a signal came.
  /// `only` names the sender if exactly one reply is expected. The call may then block in that socket, which
  /// saves the system calls that a poll makes for every connection.
  void receive(Time until, const std::function<void(Peer, std::string_view)>& handler,
               std::optional<Peer> only = std::nullopt);

 private:
  struct Connection;
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace dkv::client
