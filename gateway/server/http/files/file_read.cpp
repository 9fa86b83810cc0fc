#include "gateway/server/http/files/file_read.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/json/json.hpp"
#include "gateway/server/http/access/authenticator.hpp"
#include "gateway/server/http/files/byte_range.hpp"
#include "messages/authorizer.hpp"

namespace dkv::http {

FileRead::FileRead(KeyRequest get, const Request& request, Ttl ttl_of_url)
    : KeyRequest(std::move(get)),
      range_(is_head ? "" : request.fields.range.value_or("")),
      if_range_(request.fields.if_range),
      has_password_(credentials_of(request.fields, "Basic").has_value()) {
  touch_.code = OpCode::touch;
  touch_.key = owned->key;
  // Any page can make a browser send a GET. Over plain HTTP, only User-Agent shows that it is a browser.
  const Fields& fields = request.fields;
  const bool is_browser = fields.is_from_page() || fields.user_agent.value_or("").starts_with("Mozilla/");
  // A download that goes on needs the version to stay.
  const bool is_resumed = fields.if_match || fields.if_range;
  if (!is_browser && !is_resumed && authorize(request.caller, touch_)) touch_.ttl = ttl_of_url;
}

void FileRead::fill(rpc::Request& request) const {
  KeyRequest::fill(request);
  if (found_) request.operations.front() = touch_;
}

bool FileRead::prepare_next_attempt(rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  OperationResult* result = results != nullptr && results->size() == 1 ? &results->front() : nullptr;
  const Errc status = result != nullptr ? result->code : Errc::unavailable;
  if (!found_) {
    // A touch would detach a key from its lease.
    if (status != Errc::ok || !result->lease().empty() || result->ttl_ms == 0 ||
        result->ttl_ms >= touch_.ttl.ms / 2)
      return false;
    touch_.condition = {Condition::Kind::version, result->version};
    found_ = std::move(*result);
    is_call_optional = true;
    return true;
  }
  is_call_optional = false;
  OperationResult found = *std::exchange(found_, std::nullopt);
  const Ttl extended = std::exchange(touch_.ttl, {});
  if (status == Errc::condition_failed) return true;  // another read may have extended it
  // After any other failure, the next read tries again. A 304 names the version that the client has.
  if (status == Errc::ok && !tags.known.has(found.version)) {
    found.version = result->version;
    found.ttl_ms = extended.ms;
  }
  reply.body.emplace<std::vector<OperationResult>>().push_back(std::move(found));
  return false;
}

Answer FileRead::finish(KeyApi& keys, rpc::Reply& reply) const {
  Answer answer = KeyRequest::finish(keys, reply);
  // Otherwise another site could embed a script or an image that the browser's password unlocks.
  if (has_password_) answer.headers.add("Cross-Origin-Resource-Policy", "same-origin");
  if (answer.status != 200) return answer;
  answer.headers.add("Accept-Ranges", "bytes");
  if (!if_range_ || *if_range_ == answer.headers.find("ETag")) apply_range(answer);
  return answer;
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
