// The rpc connections of one request thread. Requests go to its router actor, and malformed ones are answered
// here. A client that does not read loses its replies and delays nobody else.
//
// libzmq takes connections in turn, whoever they belong to. So the port reads ahead of the requests that a
// door hands in, and the door lets their senders take turns.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/flow/fair_queue.hpp"
#include "actors/flow/sender_windows.hpp"
#include "actors/runtime/move_behind.hpp"
#include "actors/runtime/zmq/rpc/range_deletes.hpp"
#include "actors/runtime/zmq/rpc/recent_clients.hpp"
#include "actors/runtime/zmq/rpc/reply_budget.hpp"
#include "actors/runtime/zmq/rpc/rpc_port.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kRpcDoor = 1;

/// A smaller message shares libzmq's receive buffer, and would keep all of it allocated.
inline constexpr std::size_t kReceiveBufferBytes = 8'192;
inline constexpr const char* kClientStalled = "dropped an rpc reply: the client is not reading";

class RpcDoor {
 public:
  /// Beside other senders, one sender may have about so many operations in unanswered writes. The threads
  /// divide it, but each allows at least two turns of them.
  static constexpr std::size_t kWriteWindow = 2'048;

  RpcDoor(Shared& shared, std::size_t thread, RpcPort& port);

  // For the port:
  void learn(const Topology& topology);
  void add(std::vector<RpcRequest>& requests, Reservation& held) {
    move_behind(new_requests_, requests);
    held_.add(held.amount());
    held.release();
  }
  void note_left(std::string_view routing_id) { clients_.note_left(routing_id); }

  /// Appends the requests of one turn to `arrived`.
  void drain(std::vector<Envelope>& arrived, TimePoint now);
  bool has_requests() const { return !new_requests_.empty() || !read_ahead_.empty(); }
  /// False if all of them wait for earlier calls of their senders.
  bool can_drain() const { return !new_requests_.empty() || next_sender().has_value(); }
  /// Queues the reply until flush().
  void reply(Call& call);
  /// The sender of a request, or null if it is no longer known.
  const RecentClients::Client* client_of(const Origin& origin) const {
    return clients_.find(routing_id_of(origin.connection));
  }
  void flush() {
    if (!replies_.empty()) port_.send(thread_, replies_);
  }
  bool owes_replies() const { return owed_ > 0 || has_requests(); }
  /// From now on, drain() answers requests with `unavailable`. They must still be read: closing a connection
  /// with unread input discards the replies in transit.
  void refuse_requests() { is_stopping_ = true; }

 private:
  struct Received {
    RpcRequest request;
    std::uint64_t sender;
    std::shared_ptr<const std::atomic<bool>> has_left;
  };

  void receive(RpcRequest& request, std::vector<Envelope>& arrived);
  bool has_room(std::uint64_t sender) const { return backlog_.has_room(sender) && writes_.may_start(sender); }
  std::optional<std::uint64_t> next_sender() const;
  void take_read_ahead(std::vector<Envelope>& arrived);
  void take_request(Received& received, std::vector<Envelope>& arrived);
  /// On a node with credentials: sets the request's caller, scopes its client id, and writes the audit log.
  /// The router authorizes the request.
  Result<void> identify(std::string_view routing_id, const zmq::message_t& body, rpc::Request& request);
  /// Null for a request that `top` does not count here.
  std::shared_ptr<const SampledRequest> sample(const rpc::Request& request, const zmq::message_t& body) const;
  void refuse(std::string address, std::uint64_t request_id, Error error);
  void queue_reply(std::string address, const rpc::Reply& reply, SenderId sender = 0);

  Shared& shared_;
  const std::size_t thread_;
  RpcPort& port_;
  const Backlog& backlog_;
  SenderWindows<TimePoint> writes_;  // that wait for their commit
  std::unordered_map<const Call*, SenderWindows<TimePoint>::Work> counted_writes_;  // of this window
  std::map<ShardId, std::string> shard_names_;  // for the audit log
  RangeDeletes range_deletes_;                  // likewise
  RecentClients clients_{shared_.options.budgets.senders()};
  std::vector<RpcRequest> new_requests_;
  FairQueue<Received> read_ahead_;
  Reservation held_{shared_.options.budgets[MemoryUse::rpc_requests]};  // for both
  std::size_t turn_cost_ = 0;  // of the requests that this turn has taken, in operations
  ReplyBudget budget_;
  std::vector<RpcReply> replies_;
  Complaint dropped_;
  std::uint64_t owed_ = 0;
  bool is_stopping_ = false;
};

}  // namespace dkv::runtime
