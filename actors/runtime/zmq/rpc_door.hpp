// The `rpc` door: where clients on the network connect, with a DEALER of ZeroMQ. Requests go to the router
// actor; what is malformed is answered here. A client that does not read loses its replies, and in the end
// its connection, and slows nobody.
#pragma once

#include <cstdint>
#include <vector>

#include "actors/runtime/zmq/connections.hpp"
#include "actors/runtime/zmq/scan_guard.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

inline constexpr std::uint8_t kRpcDoor = 1;

class RpcDoor {
 public:
  explicit RpcDoor(Shared& shared);

  Result<void> bind();
  Connections& clients() { return clients_; }
  void learn(const Topology& topology) { scans_.learn(topology); }

  /// One burst of requests, appended to `arrived`.
  void drain(std::vector<Envelope>& arrived);
  void reply(ClientReply reply);
  /// Requests that were handed in, less the replies that were handed out.
  std::uint64_t owed() const { return owed_; }

 private:
  using Number = Connections::Number;

  void take(Number from, ZmtpPeer::Message body, TimePoint now, std::vector<Envelope>& arrived);
  void refuse(Number to, std::uint64_t request_id, Error error);
  void send_reply(Number to, const rpc::Reply& reply);
  void drop(const std::string& why);
  bool fits(const Connection& client, std::size_t size) const;

  Shared& shared_;
  Connections clients_;
  std::vector<Connections::Arrival> requests_;  // of one burst
  ScanGuard scans_;
  Complaint dropped_;
  std::uint64_t owed_ = 0;
};

}  // namespace dkv::runtime
