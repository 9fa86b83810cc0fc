// DELETE /v1/kv. It works in short parts, so that it holds no thread and no turn among the scans for long.
// A request with a cursor does one part. The server repeats any other until the range is empty, so that its
// 200 means that all keys are gone.
#pragma once

#include <memory>

#include "gateway/server/http/context.hpp"
#include "messages/scan.hpp"

namespace dkv::http {

/// What the parts of one request have done so far.
struct DeleteProgress {
  RemovedKeys done;
  bool has_more_queues = false;  // than `done` names
  std::shared_ptr<Session> session;
};

Answer handle_delete_range(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
