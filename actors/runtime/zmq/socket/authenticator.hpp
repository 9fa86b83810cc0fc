// Decides who may connect to the secured ports: the ZAP handler (ZeroMQ RFC 27) of a node's context.
//
// Without a handler libzmq admits every CURVE key, so it exists from before the first bind until after the
// last port has closed. It has its own thread, so that a flood of handshakes delays no actor.
#pragma once

#include <deque>
#include <string>
#include <thread>
#include <vector>
#include <zmq.hpp>

#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/port_guard.hpp"
#include "topology/access/keys.hpp"

namespace dkv::runtime {

class Authenticator {
 public:
  /// REQUIRES: shared.options.access.
  Authenticator(zmq::context_t& context, Shared& shared);
  /// Shuts the context down. REQUIRES: all guarded sockets are closed.
  ~Authenticator();

  /// Secures a socket. Only before start(). The guard lives as long as this object.
  PortGuard& guard(zmq::socket_t& socket, std::string port_name, PortGuard::Admits admits);
  void start();

 private:
  /// The parts of a ZAP reply after the request id.
  struct Verdict {
    const char* status;
    std::string user_id{};
    std::string metadata{};
  };

  void run();
  void answer(const std::vector<std::string>& request);
  Verdict judge(PortGuard& port, const std::string& address, const std::string& public_key);

  zmq::context_t& context_;
  Shared& shared_;
  const KeyPair own_key_;
  zmq::socket_t socket_;
  std::deque<PortGuard> guards_;
  std::thread thread_;
};

/// Secures `socket` if the node's ports are secure. Otherwise returns null.
/// REQUIRES: shared.authenticator, if they are.
PortGuard* guard_port(Shared& shared, zmq::socket_t& socket, std::string port_name, PortGuard::Admits admits);

}  // namespace dkv::runtime
