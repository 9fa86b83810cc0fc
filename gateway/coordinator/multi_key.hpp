// Operations on keys of several shards. Both functions block, and advance `session` unless it is null.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "gateway/coordinator/backend.hpp"

namespace dkv {

/// Returns one result per operation, in order.
std::vector<OperationResult> execute_batch(Backend& backend, rpc::Request batch,
                                           const std::shared_ptr<Session>& session,
                                           std::chrono::milliseconds timeout);

/// Deletes page by page. Starts no page after half of `timeout`, and returns a cursor if keys remain.
/// Errors: those of remove_all().
Result<RemovedKeys> delete_range(Backend& backend, const RemoveOptions& range, AckMode ack,
                                 const std::shared_ptr<Session>& session, std::chrono::milliseconds timeout);

}  // namespace dkv
