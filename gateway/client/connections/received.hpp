// A reply as it reaches a client: encoded from a socket, or as it is from the node in the client's process.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "messages/rpc.hpp"

namespace dkv::client {

/// It refers to what it is made from.
class Received {
 public:
  explicit Received(std::string_view bytes) : bytes_(bytes) {}
  explicit Received(rpc::Reply& reply) : reply_(&reply) {}

  Result<std::uint64_t> request_id() const {
    return reply_ != nullptr ? reply_->request_id : rpc::peek_request_id(bytes_);
  }
  /// See rpc::decode_reply(). After a success, it must not be called again.
  Result<rpc::Reply> take(const std::vector<OpCode>& asked = {}) {
    if (reply_ != nullptr) return std::move(*reply_);
    return rpc::decode_reply(bytes_, asked);
  }

 private:
  std::string_view bytes_;
  rpc::Reply* reply_ = nullptr;
};

}  // namespace dkv::client
