// Adds HTTP requests for keys and batches to the node's slow-request log, with their clients and users.
#pragma once

#include <chrono>
#include <string>

#include "actors/runtime/slow_log.hpp"
#include "messages/user.hpp"

namespace dkv::http {

class BatchRequest;
struct KeyRequest;

/// A connection's request, while it waits for the backend.
struct PendingRequest {
  std::size_t body_bytes = 0;
  Caller caller{};
  std::chrono::steady_clock::time_point asked_at{};  // zero: not yet
  bool is_forwarded = false;                         // the reply comes through a client, without a trace
};

/// One of `question` and `batch` is null. For a fast reply of the local router, it reads no clock.
void note_if_slow(SlowLog& log, const PendingRequest& pending, const KeyRequest* question,
                  const BatchRequest* batch, const rpc::Reply& reply, const std::string& client);

/// The server has refused a body before it has read the request's user and key.
void note_too_large(SlowLog& log, std::size_t body_bytes, const std::string& client);

}  // namespace dkv::http
