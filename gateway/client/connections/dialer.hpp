// The part of the transport that makes one connection. It tries each server key in turn, and then an open
// connection if that is allowed. Each try has its own socket, because libzmq does not retry a handshake.
//
// A node with another key, a node with another mechanism and a proxy without a backend all just close the
// connection. So after the last try the dialer reads the node's ZMTP greeting, which names its mechanism.
// It does all this for each address of a host name, until one answers.
//
// Never blocks. One thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>
#include <zmq.hpp>

#include "gateway/client/connections/transport.hpp"
#include "topology/resolver.hpp"

namespace dkv::client {

/// Whether the socket has a connection. A signal does not make it throw.
bool is_writable(const zmq::socket_t& socket);

class Dialer {
 public:
  enum class State : std::uint8_t {
    dialing,
    connected,
    failed,   ///< the node is unreachable, or cannot check logins yet
    refused,  ///< the credentials do not fit the node
  };

  /// The references must outlive the dialer. Throws zmq::error_t, as for a malformed endpoint.
  Dialer(zmq::context_t& context, const std::string& endpoint, Destination& destination, int max_replies,
         CredentialsSource& credentials);
  ~Dialer() { stop_monitor(); }
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  /// REQUIRES: all earlier calls returned `dialing`.
  State advance(Time now);
  /// Whether advance() would return `connected`.
  bool is_connected() const;
  /// Appends what wakes a poll when advance() has work.
  void add_poll_items(std::vector<zmq::pollitem_t>& items);
  /// When to call advance() at the latest. The end of a lookup wakes no poll.
  Time due_at(Time now) const;

  /// REQUIRES: `connected`.
  zmq::socket_t take_socket();
  /// Names the cause. REQUIRES: `refused`.
  const std::string& refusal() const { return refusal_; }
  /// The refusal is that the credentials do not list the server's key.
  bool is_unknown_server() const { return is_unknown_server_; }

 private:
  State start();
  void connect(zmq::socket_t socket);
  void stop_monitor();
  State step(Time now);
  State step_at_address(Time now);
  State try_next();
  State read_greeting();
  State refuse(std::string why);

  zmq::context_t& context_;
  const std::string& endpoint_;
  Destination& destination_;
  std::string numeric_;  // the endpoint of these tries; empty until the host name has an address
  const int max_replies_;
  CredentialsSource& credentials_;
  std::uint64_t generation_ = 0;  // of the credentials of these tries
  std::size_t tries_ = 0;
  bool is_patient_ = false;      // a handshake has timed out
  Time started_ = Clock::now();  // the present try
  zmq::socket_t socket_;
  zmq::socket_t monitor_;
  std::optional<std::string> greeting_;  // set while socket_ reads it
  std::string refusal_;
  bool is_unknown_server_ = false;
};

}  // namespace dkv::client
