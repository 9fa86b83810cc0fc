// How a client executes an rpc::Request that came from elsewhere, such as an HTTP batch.
#pragma once

#include <span>

#include "gateway/client/options.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

/// Gives each write the identity by which a shard recognizes its repetition. An atomic batch has only its
/// own.
inline void number_operations(std::span<Operation> operations, OnceId once, bool is_atomic) {
  for (std::size_t i = 0; i < operations.size(); ++i)
    operations[i].number = once && !is_atomic ? once.number + i : 0;
}

/// The request's modes and idempotency id, without its session.
inline CallOptions call_options_of(const rpc::Request& request) {
  CallOptions options(request.read);
  options.ack = request.ack;
  options.answers_early = request.answers_early;
  if (request.wait) {
    options.wait = std::chrono::milliseconds(request.wait->wait_ms);
    options.waited = std::chrono::milliseconds(request.wait->waited_ms);
    options.known = request.wait->known;
  }
  if (request.client_id != 0 && !request.operations.empty())
    options.once = {request.client_id, request.atomic ? request.number : request.operations.front().number};
  return options;
}

}  // namespace dkv::client
