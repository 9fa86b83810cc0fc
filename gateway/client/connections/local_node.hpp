// A node in the client's own process. The client hands it the requests for its endpoint as they are, without
// a socket or an encoding.
#pragma once

#include <optional>
#include <string>

#include "messages/rpc.hpp"

namespace dkv::client {

/// The client calls it on its own thread. No function may wait.
class LocalNode {
 public:
  virtual ~LocalNode() = default;

  /// The node's rpc endpoint, as the client's seeds and topology spell it.
  virtual const std::string& endpoint() const = 0;
  /// How many replies libzmq may queue from each other node. They take this node's memory.
  virtual int max_queued_replies() const = 0;

  /// Copies the request and its bytes. It may wait for flush().
  virtual void send(const rpc::Request& request) = 0;
  virtual void flush() = 0;
  /// While it is readable, the client does not block.
  virtual int descriptor() const = 0;
  /// Removes the oldest reply, if there is one.
  virtual std::optional<rpc::Reply> receive() = 0;

  /// A scan has waited for the shard in vain. All clients of the node learn of it.
  virtual void note_outage(ShardId shard, ReadMode read, const std::string& problem) = 0;
  /// Errors: repeat if the shard has not answered since.
  virtual Result<void> check_outage(ShardId shard, ReadMode read) = 0;
};

}  // namespace dkv::client
