#include "gateway/server/http/kv/range_delete.hpp"

#include <fmt/core.h>
#include <utility>

#include "gateway/common/json/json.hpp"
#include "gateway/common/json/scan_page.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/released_clients.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::http {

namespace {

void add_deleted_part(DeleteProgress& progress, RemovedKeys part) {
  RemovedKeys& done = progress.done;
  done.removed += part.removed;
  done.cursor = std::move(part.cursor);
  for (std::string& name : part.spared_queues) {
    if (done.spared_queues.size() < QueueKeys::kMostQueues) {
      done.spared_queues.push_back(std::move(name));
    } else {
      progress.has_more_queues = true;
    }
  }
}

Error unfinished_delete(const DeleteProgress& progress, Error why) {
  if (progress.done.removed != 0)
    why.message +=
        fmt::format("; {} keys were deleted. Repeat the request to continue", progress.done.removed);
  return why;
}

}  // namespace

Answer handle_delete_range(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto asked = read_remove(target);
  if (!asked) return answer_to(asked.error());
  if (request.fields.idempotency_key)
    return answer_to(Error{Errc::bad_request, "a range delete does not accept Idempotency-Key"});
  const auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());

  auto kept = request.kept<DeleteProgress>();
  if (!kept) kept = request.keep(std::make_shared<DeleteProgress>(DeleteProgress{{}, false, *session}));
  DeleteProgress& progress = *kept;
  const bool takes_cursor = !asked->options.cursor.empty() || is_released_library(request.fields);
  if (!progress.done.cursor.empty()) asked->options.cursor = progress.done.cursor;
  auto part = context.backend.delete_range(asked->options, asked->ack, progress.session,
                                           context.options.call_timeout, request.sender);
  if (!part) return answer_to_failed_scan(unfinished_delete(progress, part.error()));
  if (takes_cursor) return with_session(json_answer(removed_json(*part)), progress.session);

  add_deleted_part(progress, std::move(*part));
  std::string json = removed_json(progress.done, progress.has_more_queues);
  if (progress.done.cursor.empty()) return with_session(json_answer(std::move(json)), progress.session);
  // The client gets this only if the request is not repeated, as when the node stops.
  const Error unfinished =
      unfinished_delete(progress, {Errc::unavailable, "the range delete has not finished"});
  Answer answer = answer_to(unfinished);
  if (may_be_released_fetch(request.fields)) {  // it takes the cursor whatever the status is
    answer.body = with_error(std::move(json), unfinished);
  } else {
    answer.may_repeat = answer.has_progressed = true;
  }
  return answer;
}

}  // namespace dkv::http
