// A node in the client's own process. The transport hands it the messages for its endpoint, without a socket.
#pragma once

#include <string>

namespace dkv::client {

/// The client calls it on its own thread. No function may wait.
class LocalNode {
 public:
  virtual ~LocalNode() = default;

  /// The node's rpc endpoint, as the client's seeds and topology spell it.
  virtual const std::string& endpoint() const = 0;
  /// How many replies libzmq may queue from each other node. They take this node's memory.
  virtual int max_queued_replies() const = 0;

  /// Takes an encoded request, which may wait for flush().
  virtual void send(std::string request) = 0;
  virtual void flush() = 0;
  /// While it is readable, the client does not block.
  virtual int descriptor() const = 0;
  /// Removes the oldest encoded reply. Empty if there is none.
  virtual std::string receive() = 0;
};

}  // namespace dkv::client
