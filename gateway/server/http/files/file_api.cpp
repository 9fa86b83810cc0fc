#include "gateway/server/http/files/file_api.hpp"

#include <algorithm>

#include "gateway/server/http/files/file_lock.hpp"
#include "gateway/server/http/files/file_read.hpp"
#include "gateway/server/http/files/terraform.hpp"
#include "gateway/server/http/routes.hpp"

namespace dkv::http {

namespace {

/// Adds `ID` and `ttl`. Other parameters are not even decoded.
Result<void> add_file_parameters(Parameters& parameters, std::string_view query) {
  while (!query.empty()) {
    const std::string_view piece = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(piece.size() + 1, query.size()));
    const std::string_view name = piece.substr(0, piece.find('='));
    if (name != "ID" && name != "ttl") continue;
    if (auto added = parameters.add(piece, {name}); !added) return added;
  }
  return {};
}

constexpr std::string_view kFilesOnly = "Terraform's addresses must start with /v1/files/";

std::string_view meant_method(const Request& request) {
  switch (request.terraform) {
    case TerraformAction::lock:
      return "LOCK";
    case TerraformAction::unlock:
    case TerraformAction::force_unlock:
      return "UNLOCK";
    case TerraformAction::save:
      return "PUT";
    case TerraformAction::read_for_apply:
    case TerraformAction::lock_or_upload:
    case TerraformAction::none:
      break;
  }
  return request.method;
}

KeyApi::Begun lock_or_upload(KeyRequest upload, const Request& request) {
  const std::string& key = upload.owned->key;
  // The lock of a name with such an ending is another key's, for which the caller may have no grant.
  if (without_lock_suffix(key) != key || !FileLock::can_lock(key, request.body))
    return {.question = std::make_unique<StateGuard>(std::move(upload))};
  Request meant = request;
  meant.terraform = action_of_lock(request);
  meant.method = meant_method(meant);
  auto lock = FileLock::parse(std::move(upload), meant, "");
  if (!lock) return KeyApi::Begun::refused(answer_to(lock.error()));
  (*lock)->upload_unless_state(is_posted_by_a_run(request));
  return {.question = std::move(*lock)};
}

}  // namespace

Result<FileCall> FileCall::read(const Request& request, const Target& target) {
  Parameters parameters;
  if (const auto added = add_file_parameters(parameters, target.query); !added) return added.error();
  const bool is_file = target.path.starts_with(kFilePrefix);
  const std::string_view method = meant_method(request);
  const bool is_lock_request =
      request.terraform != TerraformAction::none && (method == "LOCK" || method == "UNLOCK");
  // A state under /v1/kv works, but a lock there would replace it.
  if (!is_file && (is_lock_request || !target.path.starts_with(kKeyPrefix)))
    return Error{Errc::bad_request, std::string(kFilesOnly)};
  std::string_view key = target.path.substr(is_file ? kFilePrefix.size() : kKeyPrefix.size());
  if (const std::size_t slash = key.find('/'); is_file && slash != std::string_view::npos) {
    // Some programs percent-encode the '='.
    const auto segment = percent_decode(key.substr(0, slash), false);
    if (segment && segment->starts_with("ttl=")) {
      if (const auto added = parameters.add(*segment, {"ttl"}); !added) return added.error();
      key.remove_prefix(slash + 1);
    }
  }
  if (is_lock_request) key = without_lock_suffix(key);
  FileCall call{request, std::string(kKeyPrefix).append(key), method};
  if (find_route(call.method, target.path) == nullptr)
    return Error{Errc::bad_request, "this method takes only a Terraform state or lock; use PUT"};
  if (call.method != "GET" && call.method != "HEAD" && call.method != "DELETE") call.request.method = "PUT";
  if (const std::string* id = parameters.find("ID")) call.lock_id = *id;
  if (const std::string* text = parameters.find("ttl")) {
    const auto ttl = parse_ttl(*text);
    if (!ttl) return ttl.error();
    if (request.terraform != TerraformAction::save) call.ttl = *ttl;
  }
  return call;
}

void challenge_for_file(const Request& request, Answer& refusal) {
  const auto target = parse_target(request.target);
  if (!target || !target->path.starts_with(kFilePrefix)) return;
  refusal.headers = {{"WWW-Authenticate", R"(Basic realm="distri-kv")"}};
}

[[gnu::noinline]] KeyApi::Begun begin_file(KeyApi& keys, const AuthorizedBackend& backend,
                                           const Request& request, const Target& target, bool may_wait) {
  if (request.terraform == TerraformAction::lock_or_upload && !target.path.starts_with(kFilePrefix)) {
    // It keeps the parameters and redirects of /v1/kv.
    auto put = keys.begin(backend, request, target, may_wait);
    if (put.question) put.question = std::make_unique<StateGuard>(std::move(*put.question), kFilesOnly);
    return put;
  }
  const auto call = FileCall::read(request, target);
  if (!call) return KeyApi::Begun::refused(answer_to(call.error()));
  auto begun = keys.begin(backend, call->request, call->target(), may_wait);
  if (!begun.question) return begun;
  KeyRequest& asked = *begun.question;
  asked.origin = target.origin;
  if (request.terraform == TerraformAction::read_for_apply) {
    // A refusal of the save would come after the resources were created.
    OnceId none{};
    if (const auto allowed = backend.admit({OpCode::put, asked.owned->key, {}}, none); !allowed)
      return KeyApi::Begun::refused(answer_to(allowed.error()));
  }
  if (call->request.is_read())
    return {.question = std::make_unique<FileRead>(std::move(asked), request, call->ttl)};
  if (asked.code == OpCode::put) asked.ttl = call->ttl;
  if (!call->lock_id && call->method != "LOCK" && call->method != "UNLOCK") {
    if (request.terraform == TerraformAction::lock_or_upload)
      return lock_or_upload(std::move(asked), request);
    if (!StateGuard::is_needed_for(request)) return begun;
    return {.question = std::make_unique<StateGuard>(std::move(asked))};
  }
  Request meant = request;
  meant.method = call->method;
  auto locking = FileLock::parse(std::move(asked), meant, call->lock_id.value_or(""));
  if (!locking) return KeyApi::Begun::refused(answer_to(locking.error()));
  return {.question = std::move(*locking)};
}

}  // namespace dkv::http
