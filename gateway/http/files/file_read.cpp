#include "gateway/http/files/file_read.hpp"

#include <algorithm>

#include "gateway/http/access/authenticator.hpp"
#include "gateway/http/files/byte_range.hpp"
#include "gateway/http/json.hpp"
#include "messages/authorizer.hpp"

namespace dkv::http {

FileRead::FileRead(KeyRequest get, const Request& request, Ttl ttl_of_url, Backend& backend,
                   std::chrono::milliseconds timeout)
    : KeyRequest(std::move(get)),
      range_(is_head ? "" : request.fields.range.value_or("")),
      if_range_(request.fields.if_range),
      has_password_(credentials_of(request.fields, "Basic").has_value()),
      backend_(backend),
      timeout_(timeout) {
  touch_.code = OpCode::touch;
  touch_.key = owned->key;
  // Any page can make a browser send a GET. Over plain HTTP, only User-Agent shows that it is a browser.
  const Fields& fields = request.fields;
  const bool is_browser = fields.is_from_page() || fields.user_agent.value_or("").starts_with("Mozilla/");
  if (!is_browser && authorize(request.caller, touch_)) touch_.ttl = ttl_of_url;
}

Answer FileRead::finish(KeyApi& keys, rpc::Reply& reply) const {
  bool may_send_part = !if_range_;
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results != nullptr && results->size() == 1 && results->front().code == Errc::ok) {
    const OperationResult& found = results->front();
    // A touch would detach a key from its lease.
    if (found.lease().empty() && found.ttl_ms != 0 && found.ttl_ms < touch_.ttl.ms / 2) extend(found.version);
    may_send_part = may_send_part || *if_range_ == etag(found.version);
  }
  Answer answer = KeyRequest::finish(keys, reply);
  // Otherwise another site could embed a script or an image that the browser's password unlocks.
  if (has_password_) answer.headers.add("Cross-Origin-Resource-Policy", "same-origin");
  if (answer.status != 200) return answer;
  answer.headers.add("Accept-Ranges", "bytes");
  if (may_send_part) apply_range(answer);
  return answer;
}

void FileRead::extend(Position version) const {
  rpc::Request request;
  request.operations.emplace_back(touch_).condition = {Condition::Kind::version, version};
  request.owner = owned;
  std::vector<ClusterRequest> calls;
  // After a failure, the next read tries again.
  calls.push_back(
      {make_call(std::move(request), [](CallPtr) {}), std::chrono::steady_clock::now() + timeout_});
  backend_.submit_to_cluster(std::move(calls));
}

void FileRead::apply_range(Answer& answer) const {
  const auto part = select_range(range_, answer.body.size());
  if (!part) return;
  const std::string size = std::to_string(answer.body.size());
  std::string span = "*";
  if (part->length == 0) {
    answer.status = 416;
    answer.content_type = "application/json";
    answer.body = error_json("range_not_satisfiable", "the range selects none of the " + size + " bytes");
    answer.headers.remove("Content-Type");
  } else {
    answer.status = 206;
    std::string(answer.body, part->first, part->length).swap(answer.body);  // frees the whole value
    span = std::to_string(part->first) + '-' + std::to_string(part->first + part->length - 1);
  }
  answer.headers.add("Content-Range", "bytes " + span + '/' + size);
}

}  // namespace dkv::http
