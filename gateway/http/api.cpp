#include "gateway/http/api.hpp"

namespace dkv::http {

namespace {

Answer answer_without_route(std::string_view method, std::string_view path) {
  std::string allowed = allowed_methods(path);
  if (allowed.empty()) return error_answer(404, "unknown_path", "unknown path; GET / lists the endpoints");
  // The route exists, so cpp-httplib has rejected the request.
  if (find_route(method, path)) return error_answer(400, "bad_request", "cannot parse the request headers");
  Answer answer = method == "OPTIONS"
                      ? Answer{204, "", "", {}}
                      : error_answer(405, "method_not_allowed", "method not allowed; use one of " + allowed);
  answer.headers.emplace_back("Allow", std::move(allowed));
  return answer;
}

}  // namespace

KeyApi::Begun Api::begin(const Request& request, const Target& target, bool may_wait) {
  auto refusal = pages_.refusal(request, target);
  auto begun = refusal ? KeyApi::Begun{.answer = std::move(refusal)} : keys_.begin(request, target, may_wait);
  const std::string_view reader = pages_.reader(request.fields);
  if (begun.answer) let_read(reader, *begun.answer);
  if (begun.question) begun.question->page = reader;
  return begun;
}

Answer Api::finish(const KeyRequest& asked, rpc::Reply reply) {
  Answer answer = keys_.finish(asked, std::move(reply));
  let_read(asked.page, answer);
  return answer;
}

Answer Api::answer(const Route* route, const Request& request) const {
  Answer answer = dispatch(route, request);
  let_read(pages_.reader(request.fields), answer);
  return answer;
}

Answer Api::dispatch(const Route* route, const Request& request) const {
  // The server as a whole (RFC 9110, 9.3.7). Keys take every method that it has.
  if (request.method == "OPTIONS" && request.target == "*")
    return answer_without_route("OPTIONS", kKeyPrefix);
  const auto target = parse_target(request.target);
  if (!target) return answer_to(target.error());
  if (route == nullptr) return answer_without_route(request.method, target->path);
  if (auto refusal = pages_.refusal(request, *target)) return std::move(*refusal);
  return route->handler(context_, request, *target);
}

}  // namespace dkv::http
