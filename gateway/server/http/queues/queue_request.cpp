#include "gateway/server/http/queues/queue_request.hpp"

#include <algorithm>

#include "gateway/server/http/queues/job_api.hpp"
#include "gateway/text/utf8.hpp"
#include "gateway/text/utf8_prefix.hpp"
#include "messages/try.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

/// What follows the last zero byte. Empty if there is none.
std::string_view last_cursor_part(std::string_view bytes) {
  const std::size_t zero = bytes.rfind('\0');
  return zero == std::string_view::npos ? std::string_view() : bytes.substr(zero + 1);
}

/// Removes it, with the zero byte, which must exist.
std::string take_last_cursor_part(std::string& bytes) {
  std::string part(last_cursor_part(bytes));
  bytes.resize(bytes.size() - part.size() - 1);
  return part;
}

}  // namespace

Result<ShardPositions> position_of_queue(const jobs::Scanner& scan, const jobs::Queue& queue) {
  ScanOptions options;
  options.prefix = queue.pause_key();
  options.keys_only = true;
  options.session = std::make_shared<Session>();
  options.session_is_place = false;
  if (const auto page = scan(options); !page) return page.error();
  return options.session->seen;
}

Error bad_job_id() {
  return {Errc::bad_request, "the parameter 'id' must be a job's id: 24 lowercase hex digits"};
}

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

Result<JobCursor> JobCursor::read(const Parameters& parameters, const jobs::Scanner& scan,
                                  const jobs::Queue& queue) {
  JobCursor cursor;
  std::optional<Position> began_at;
  if (const std::string* text = parameters.find("cursor")) {
    cursor.from = from_hex(*text);
    const bool is_hex = !cursor.from.empty();
    if (jobs::is_job_name(last_cursor_part(cursor.from))) cursor.last = take_last_cursor_part(cursor.from);
    began_at = parse_position(last_cursor_part(cursor.from));
    if (began_at) take_last_cursor_part(cursor.from);
    if (!is_hex || cursor.from.size() > kMaxKeyBytes)
      return Error{Errc::bad_request,
                   "the parameter 'cursor' is invalid; use the cursor of the previous answer"};
  }
  cursor.began_at = began_at.value_or(Position{});
  if (began_at) return cursor;
  DKV_TRY(const ShardPositions now, position_of_queue(scan, queue));
  for (const auto& [shard, position] : now) cursor.began_at = std::max(cursor.began_at, position);
  return cursor;
}

/// A node of 0.9.0 takes `began_at` for a part of `from`, and would skip a job of exactly that name. So such
/// a name becomes a key just before it.
std::string JobCursor::text() const {
  std::string bytes = from;
  if (jobs::is_job_name(from)) {
    --bytes.back();
    bytes += '~';
  }
  bytes += '\0' + to_string(began_at);
  return to_hex(last.empty() ? bytes : bytes + '\0' + last);
}

}  // namespace dkv::http
