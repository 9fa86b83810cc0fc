#include "gateway/server/http/queues/queue_request.hpp"

#include "gateway/server/http/queues/job_api.hpp"
#include "gateway/text/utf8.hpp"
#include "gateway/text/utf8_prefix.hpp"
#include "messages/try.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

Result<jobs::Queue> admitted_queue(const Context& context, const Request& request, OpCode code) {
  if (!request.body.empty()) return no_body_expected();
  if (!context.name) return context.name.error();
  DKV_TRY(jobs::Queue queue, jobs::Queue::named(*context.name));
  OnceId none;
  if (const auto allowed = admit_to_queue(context.backend, queue, none, code); !allowed)
    return allowed.error();
  return queue;
}

jobs::Scanner queue_scanner(const Context& context, const Request& request) {
  return [&](ScanOptions options) {
    options.sender = request.sender;
    options.fails_fast = true;
    return context.backend.scan(options);
  };
}

Answer answer_of_queue_scan(Result<Answer> answer) {
  return answer ? std::move(*answer) : answer_to_failed_scan(answer.error());
}

Result<std::vector<OperationResult>> execute_in_queue(const Context& context, const Request& request,
                                                      jobs::RequestBuilder batch) {
  auto results =
      context.backend.execute(std::move(batch.request), context.options.call_timeout, request.sender);
  if (const OperationResult* failure = jobs::failure_in(results)) return jobs::queue_error(*failure);
  return results;
}

std::string_view preview_of(std::string_view value, std::size_t bytes) {
  return bytes < value.size() && is_utf8(value) ? utf8_prefix(value, bytes) : value.substr(0, bytes);
}

Result<JobCursor> JobCursor::read(const Parameters& parameters) {
  const std::string* text = parameters.find("cursor");
  if (text == nullptr) return JobCursor{};
  JobCursor cursor{from_hex(*text)};
  const std::size_t zero = cursor.from.rfind('\0');
  if (zero != std::string::npos && jobs::is_job_name(cursor.from.substr(zero + 1)))
    cursor = {cursor.from.substr(0, zero), cursor.from.substr(zero + 1)};
  if (cursor != JobCursor{} && cursor.from.size() <= kMaxKeyBytes) return cursor;
  return Error{Errc::bad_request, "the parameter 'cursor' is invalid; use the cursor of the previous answer"};
}

std::string JobCursor::text() const {
  // No job's name sorts before a zero byte.
  return to_hex(last.empty() && !from.empty() ? from : from + '\0' + last);
}

}  // namespace dkv::http
