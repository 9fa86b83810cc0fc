#include "gateway/http/server/responder.hpp"

namespace dkv::http {

namespace {
constexpr std::string_view kClose = "close";
}  // namespace

Answer failed_inside() {
  return error_answer(500, "internal", "the request failed inside the server: its outcome is unknown");
}

Responder::Outcome Responder::respond(const Request& request, std::string_view connection,
                                      std::string& output) {
  Api::Begun begun;
  try {
    begun = api_.begin(request, may_wait());
  } catch (const std::exception&) {
    begun.answer = failed_inside();
  }
  if (begun.question) return {.question = std::move(begun.question)};
  if (!begun.answer) return answer_other(request, connection, output);
  append_answer(*begun.answer, request.method == "HEAD", connection, date_.now(), output);
  return {};
}

Responder::Outcome Responder::finish(const KeyRequest& asked, rpc::Reply& reply, std::string_view connection,
                                     std::string& output) {
  Outcome outcome;
  Answer answer;
  try {
    answer = within_limits(api_.finish(asked, std::move(reply)), asked.is_head, outcome.share);
  } catch (const std::exception&) {
    answer = failed_inside();
  }
  const bool is_large = answer.body.size() > kSmallBytes && !asked.is_head;
  append_answer(answer, is_large || asked.is_head, connection, date_.now(), output);
  if (is_large) outcome.body = std::move(answer.body);
  return outcome;
}

void Responder::refuse(const Refusal& refusal, bool is_head, std::string& output) {
  auto answer = error_answer(refusal.status, refusal.code, refusal.message);
  if (refusal.status == 429) answer.headers.emplace_back("Retry-After", "1");
  append_answer(answer, is_head, kClose, date_.now(), output);
}

bool Responder::redirect(const Request& request, std::string& output) {
  try {
    const auto answer = api_.redirect_without_body(request);
    if (answer) append_answer(*answer, false, kClose, date_.now(), output);
    return answer.has_value();
  } catch (const std::exception&) {
    return false;  // the request itself will show what is wrong
  }
}

Responder::Outcome Responder::answer_other(const Request&, std::string_view, std::string&) {
  return {.must_wait = true};
}

Answer Responder::within_limits(Answer answer, bool is_head, ByteBudget::Share& share) {
  if (answer.room) {
    if (answer.body.size() > kSmallBytes) share = std::move(*answer.room);
    return answer;
  }
  if (answer.body.size() <= kSmallBytes || is_head) return answer;
  if (auto taken = shared_.answers.take(answer.body.size())) {
    share = std::move(*taken);
    return answer;
  }
  auto refusal = no_room();
  for (auto& header : answer.headers) {
    if (header.first == "X-Shard") refusal.headers.push_back(std::move(header));
  }
  return refusal;
}

}  // namespace dkv::http
