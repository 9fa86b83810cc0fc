// How a client executes an rpc::Request that came from elsewhere, such as an HTTP batch.
#pragma once

#include <algorithm>
#include <vector>

#include "gateway/client/options.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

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

/// Whether an atomic batch should be sent again without asking for content types: they may have exceeded a
/// limit, or the primary's release knows none. Nothing was written then.
inline bool needs_retry_without_types(const rpc::Request& request,
                                      const std::vector<OperationResult>& results) {
  const auto is_refused = [](const OperationResult& result) {
    return result.code == Errc::aborted || result.code == Errc::bad_request || result.code == Errc::too_large;
  };
  return request.atomic && std::ranges::all_of(results, is_refused) &&
         std::ranges::any_of(request.operations, &Operation::tells_type);
}

}  // namespace dkv::client
