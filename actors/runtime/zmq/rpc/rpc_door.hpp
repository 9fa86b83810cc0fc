// The `rpc` port: a ROUTER socket for DEALER and REQ clients, and for proxies. Requests go to the router
// actor, and malformed ones are answered here. A client that does not read loses its replies and delays
// nobody else.
//
// libzmq takes connections in turn, whoever they belong to. So the port reads ahead of the requests that it
// hands in, and lets their senders take turns.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actors/runtime/zmq/call_scheduler.hpp"
#include "actors/runtime/zmq/rpc/range_deletes.hpp"
#include "actors/runtime/zmq/rpc/recent_clients.hpp"
#include "actors/runtime/zmq/rpc/reply_budget.hpp"
#include "actors/runtime/zmq/rpc/scan_guard.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/message_reader.hpp"
#include "actors/runtime/zmq/socket/port_guard.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kRpcDoor = 1;

class RpcDoor {
 public:
  RpcDoor(zmq::context_t& context, Shared& shared, const CallScheduler& scheduler);

  Result<void> bind();
  Awaited& awaited() { return reader_.awaited(); }
  void learn(const Topology& topology);

  /// One burst of requests, appended to `arrived`.
  void drain(std::vector<Envelope>& arrived);
  /// Whether drain() has requests that it has read already.
  bool has_requests() const { return !read_ahead_.empty(); }
  /// Queues the reply until flush().
  void reply(Call& call);
  /// The sender of a request, or null if it is no longer known.
  const RecentClients::Client* client_of(const Origin& origin) const {
    return clients_.find(routing_id_of(origin.connection));
  }
  /// Passes the queued replies to libzmq together, so that its I/O thread wakes once.
  void flush();
  /// Requests that were read, less the replies that were handed out.
  std::uint64_t owed() const { return owed_ + read_ahead_.size(); }
  /// From now on, drain() answers requests with `unavailable`. They must still be read: closing a connection
  /// with unread input discards the replies in transit.
  void refuse_requests() { is_stopping_ = true; }

 private:
  struct QueuedReply {
    std::string address;
    zmq::message_t body;
  };

  /// A request that is not decoded yet.
  struct Received {
    std::string address;
    zmq::message_t body;
    TimePoint came;
    std::uint64_t sender;
    std::shared_ptr<const std::atomic<bool>> has_left;
  };

  void receive(MessageParts parts, TimePoint now, std::vector<Envelope>& arrived);
  void take_read_ahead(std::vector<Envelope>& arrived);
  void take_request(Received& received, std::vector<Envelope>& arrived);
  /// On a node with credentials: sets the request's caller, scopes its client id, and writes the audit log.
  /// The router authorizes the request.
  Result<void> identify(std::string_view routing_id, const zmq::message_t& body, rpc::Request& request);
  /// Null for a request that `top` does not count here.
  std::shared_ptr<const SampledRequest> sample(const rpc::Request& request, const zmq::message_t& body) const;
  /// Whether a reply must be dropped because another client may have its routing id by now.
  bool has_left(std::string_view routing_id, std::string_view& rest_of_address);
  void refuse(std::string address, std::uint64_t request_id, Error error);
  void queue_reply(std::string address, const rpc::Reply& reply);
  void drop(const char* why);

  Shared& shared_;
  const CallScheduler& scheduler_;
  zmq::socket_t socket_;
  PortGuard* guard_;  // null if the port is open
  MessageReader reader_;
  std::map<ShardId, std::string> shard_names_;  // for the audit log
  RangeDeletes range_deletes_;                  // likewise
  RecentClients clients_;
  FairQueue<Received> read_ahead_;
  std::size_t read_ahead_bytes_ = 0;
  std::size_t turn_cost_ = 0;  // of the requests that this turn has taken, in operations
  ReplyBudget budget_;
  std::vector<QueuedReply> replies_;
  ScanGuard scans_;
  Complaint dropped_;
  std::uint64_t owed_ = 0;
  bool is_stopping_ = false;
};

}  // namespace dkv::runtime
