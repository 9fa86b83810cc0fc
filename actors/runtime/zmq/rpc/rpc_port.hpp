// The `rpc` port: a ROUTER socket for DEALER and REQ clients, and for proxies. It belongs to the main thread,
// and only moves bytes. Each connection has one request thread, whose RpcDoor decodes and encodes (R26).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/counted_message.hpp"
#include "actors/runtime/zmq/socket/message_reader.hpp"
#include "actors/runtime/zmq/socket/port_guard.hpp"

namespace dkv::runtime {

class RpcDoor;

/// A request that is not decoded yet.
struct RpcRequest {
  std::string address;  // see return_address.hpp
  zmq::message_t body;
  TimePoint came;
  bool has_valid_envelope = true;

  std::size_t memory_bytes() const;
};

struct RpcReply {
  std::string address;
  zmq::message_t body;
};

class RpcPort {
 public:
  RpcPort(zmq::context_t& context, Shared& shared);

  /// Before the threads run, for each request thread in order. Both must live as long as any of them runs.
  void attach(RpcDoor& door, Inbox& inbox);

  // On the main thread:
  Result<void> bind();
  Awaited& awaited() { return reader_.awaited(); }
  /// Every door learns it before any message that is posted later.
  void learn(const TopologyPtr& topology);
  /// False while the doors hold too many requests. The rest stays in libzmq.
  bool has_room() const { return queued_->used() < queued_->limit(); }
  /// Passes one burst of requests to the doors.
  void drain();

  // On any request thread:
  bool is_secure() const { return guard_ != nullptr; }
  /// Takes the replies of the calling thread. libzmq gets them together, so that its I/O thread wakes once.
  void send(std::size_t thread, std::vector<RpcReply>& replies);

 private:
  struct Lane {
    RpcDoor* door;
    Inbox* inbox;
    Reservation held;                    // for `requests`
    std::vector<RpcRequest> requests{};  // of this burst
  };

  void receive(MessageParts parts, TimePoint now);
  std::size_t thread_of(std::string_view routing_id) const;
  /// Runs `work(door)` on the door's thread.
  template <class Work>
  void tell(std::size_t thread, Work work);
  void send_now(std::vector<RpcReply>& replies);
  /// Whether a reply must be dropped because another client may have its routing id by now.
  bool has_left(std::string_view routing_id, std::string_view& rest_of_address);

  Shared& shared_;
  zmq::socket_t socket_;
  PortGuard* guard_;  // null if the port is open
  MessageReader reader_;
  std::vector<Lane> lanes_;
  const BudgetPtr queued_ = shared_.options.budgets[MemoryUse::rpc_requests];
  Complaint dropped_;
};

}  // namespace dkv::runtime
