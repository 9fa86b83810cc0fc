#include "gateway/http/kv/handlers.hpp"

#include <algorithm>

#include "gateway/http/json.hpp"
#include "gateway/http/kv/conditions.hpp"
#include "gateway/http/kv/scan.hpp"
#include "gateway/http/kv/watch.hpp"

namespace dkv::http {

namespace {

/// Other requests return theirs within milliseconds; clients that do not read keep theirs for longer.
std::optional<ByteBudget::Share> room_for(const Context& context, std::size_t bytes) {
  return context.answers.take_within(std::min(bytes, context.options.max_batch_answer_bytes), kRoomTimeout);
}

/// Building JSON takes several times the size of its values, so a page with large ones reserves room first.
/// Returns 0 for others, which are charged once their answer is built.
std::size_t bytes_to_reserve(const std::vector<rpc::ScanItem>& items) {
  std::size_t bytes = 0;
  for (const rpc::ScanItem& item : items) bytes += item.value.size();
  return bytes > 2 * kScanPageBytes ? bytes / 2 * 3 : 0;
}

}  // namespace

Answer handle_scan(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto options = read_scan(target);
  if (!options) return answer_to(options.error());
  auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  options->session = *session;
  const auto page = context.backend.scan(*options);
  if (!page) return answer_to(page.error());
  const std::size_t bytes = bytes_to_reserve(page->items);
  auto room = bytes != 0 ? room_for(context, bytes) : std::nullopt;
  if (bytes != 0 && !room) return no_room();
  auto answer = with_session(
      json_answer(options->count_only ? count_json(*page)
                                      : page_json(*page, options->keys_only, options->with_sizes)),
      *session);
  answer.room = std::move(room);
  return answer;
}

Answer handle_delete_range(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto asked = read_remove(target);
  if (!asked) return answer_to(asked.error());
  const auto condition = write_condition(request.fields);
  if (!condition) return answer_to(condition.error());
  if (*condition != Condition{} || request.fields.idempotency_key)
    return answer_to(Error{Errc::bad_request,
                           "a range delete does not accept If-Match, If-None-Match or Idempotency-Key"});
  const auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  const auto removed =
      context.backend.delete_range(asked->options, asked->ack, *session, context.options.call_timeout);
  if (!removed) return answer_to(removed.error());
  return with_session(json_answer(removed_json(*removed)), *session);
}

Answer handle_watch(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto asked = read_watch(target, request.fields);
  if (!asked) return answer_to(asked.error());
  for (const std::string& prefix : asked->prefixes) {
    if (const auto allowed = context.backend.admit_watch(prefix); !allowed) return answer_to(allowed.error());
  }
  asked->caller = request.caller;
  Answer answer{200, kStreamType, "", {}};
  if (request.method == "HEAD") return answer;
  answer.watch = std::make_shared<const WatchAsked>(std::move(*asked));
  return answer;
}

}  // namespace dkv::http
