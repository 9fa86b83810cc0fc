#include "gateway/server/http/api.hpp"

#include "actors/runtime/traffic_sampler.hpp"
#include "gateway/server/http/files/file_api.hpp"
#include "gateway/server/http/protocol/checksums.hpp"
#include "gateway/server/http/queues/job_api.hpp"

namespace dkv::http {

namespace {

Answer answer_without_route(std::string_view method, std::string_view path) {
  const std::string allowed = allowed_methods(path);
  if (allowed.empty()) {
    const std::string folder = std::string(path) + '/';
    const std::string hint = allowed_methods(folder).empty() ? "" : "did you mean " + folder + "? Otherwise, ";
    return error_answer(404, "unknown_path", "unknown path; " + hint + "GET / lists the endpoints");
  }
  Answer answer = method == "OPTIONS"
                      ? Answer{204, "", "", {}}
                      : error_answer(405, "method_not_allowed", "method not allowed; use one of " + allowed);
  answer.headers.add("Allow", allowed);
  return answer;
}

/// Checks the key that a head names. Leaves invalid requests, and keys in forms, until the body has arrived.
Result<void> admit_key(const AuthorizedBackend& backend, const Request& request, const Target& target) {
  KeyRequest asked;
  if (!read_key_request(asked, request, target)) return {};
  return backend.admit(asked.operation(), asked.once);
}

/// A browser's address bar cannot send a token. The dashboard asks for one.
void lead_to_dashboard(const Request& request, Answer& refusal, const Error& why) {
  const Fields& fields = request.fields;
  if (request.target != "/" || !request.is_read() || fields.authorization) return;
  refusal = fields.fetch_site && !fields.origin
                ? Answer{307, "", "", {{"Location", "ui/"}}}
                : answer_to(Error{why.code, why.message + ", or open the dashboard at /ui/"});
}

/// /set and /delete also write with GET, and Terraform does with any method.
bool may_write(const Request& request, const Target& target) {
  const bool is_terraform_write = request.terraform != TerraformAction::none && request.terraform != TerraformAction::read_for_apply;
  return !request.is_read() || is_terraform_write || target.path == "/set" || target.path == "/delete";
}

bool has_conditions_or_checksums(const Fields& fields) {
  return fields.if_match || fields.if_none_match || fields.has_webdav_if ||
         !fields.checksum_lines.empty() || !fields.trailer_lines.empty();
}

[[gnu::noinline]] std::optional<Answer> refuse_unmet_terms(const Request& request, const Target& target) {
  if (!may_write(request, target)) return std::nullopt;
  const std::string_view path = target.path;
  const bool has_etag = path.starts_with(kKeyPrefix) || path.starts_with(kFilePrefix) || path == "/set" || path == "/delete";
  auto met = expect_known_conditions(request.fields, has_etag);
  if (met) met = verify_checksums(request);
  return met ? std::nullopt : std::optional(answer_to(met.error()));
}

}  // namespace

/// Every route passes here before it acts, so none can ignore a condition or a checksum.
std::optional<Answer> Api::refusal_for(const Request& request, const Target& target) const {
  auto refusal = pages_.refusal(request, target);
  if (!refusal && has_conditions_or_checksums(request.fields)) refusal = refuse_unmet_terms(request, target);
  return refusal;
}

std::optional<Answer> Api::admit(Request& request, Login& login, bool awaits_body) const {
  std::optional<Answer> refusal;
  if (!request.is_tls && options_.access->mode() != SecurityMode::allow) {
    options_.access->log_refusal("http", request.address, "plain HTTP");
    refusal = error_answer(400, "https_required", "this port requires TLS: use https:// instead of http://");
  } else if (const auto allowed = check_caller(request, login, awaits_body); !allowed) {
    refusal = answer_to(allowed.error());
    if (refusal->status == 401) {
      challenge_for_file(request, *refusal);
      lead_to_dashboard(request, *refusal, allowed.error());
    }
  }
  if (refusal) add_cors_headers(request, *refusal);
  return refusal;
}

Result<void> Api::check_caller(Request& request, Login& login, bool awaits_body) const {
  const auto target = parse_target(request.target);
  const Route* route = target ? route_of(request, target->path) : nullptr;
  auto caller = authenticate(*options_.access, request, route, login);
  if (!caller) {
    // That is how the dashboard finds out whether it must ask for a token.
    const bool asks_for_login = target && target->path == "/v1/whoami" && !request.fields.authorization;
    if (!asks_for_login) options_.access->log_refusal("http", request.address, caller.error().message);
    return caller.error();
  }
  request.caller = std::move(*caller);
  if (route == nullptr || !route->rule.role) return {};
  if (auto allowed = backend_for(request).admit(*route->rule.role); !allowed) return allowed;
  if (!awaits_body) return {};
  if (route->kind == Route::Kind::file) {
    const auto call = FileCall::read(request, *target);
    return call ? admit_key(backend_for(request), call->request, call->target()) : Result<void>();
  }
  return route->kind == Route::Kind::key ? admit_key(backend_for(request), request, *target) : Result<void>();
}

[[gnu::flatten]] KeyApi::Begun Api::begin(const Request& request, const Target& target, bool may_wait,
                                          std::unique_ptr<KeyRequest> spare) {
  auto refusal = refusal_for(request, target);
  auto begun =
      refusal ? KeyApi::Begun::refused(std::move(*refusal))
      : target.path.starts_with(kFilePrefix) || request.terraform != TerraformAction::none
          ? begin_file(keys_, backend_for(request), request, target, may_wait)
          : keys_.begin(backend_for(request), request, target, may_wait, std::move(spare));
  annotate(request, begun);
  return begun;
}

[[gnu::noinline]] KeyApi::Begun Api::begin_job(const Request& request, const Target& target) {
  KeyApi::Begun begun;
  if (auto refusal = refusal_for(request, target)) {
    begun = KeyApi::Begun::refused(std::move(*refusal));
  } else if (auto asked = read_job_request(backend_for(request), request, target)) {
    begun.question = std::move(*asked);
  } else {
    begun = KeyApi::Begun::refused(answer_to(asked.error()));
  }
  annotate(request, begun);
  return begun;
}

/// For CORS and for `top`.
void Api::annotate(const Request& request, KeyApi::Begun& begun) const {
  const std::string_view reader = pages_.reader(request.fields);
  if (begun.answer) let_read(reader, *begun.answer);
  if (!begun.question) return;
  if (!reader.empty()) begun.question->page = reader;
  if (is_sampling()) {
    const Operation operation = begun.question->operation();
    begun.question->sampled = std::make_shared<SampledRequest>(*sampler_, request.caller, request.address,
                                                               std::span(&operation, 1));
  }
}

Answer Api::finish(const KeyRequest& asked, rpc::Reply& reply) {
  if (asked.sampled) asked.sampled->finish(reply);
  Answer answer = asked.finish(keys_, reply);
  if (!asked.page.empty()) let_read(asked.page, answer);
  return answer;
}

std::variant<std::unique_ptr<BatchRequest>, Answer> Api::begin_batch(const Request& request,
                                                                     const Target& target) {
  const std::string_view reader = pages_.reader(request.fields);
  auto refusal = refusal_for(request, target);
  if (!refusal) {
    auto read = BatchRequest::read({options_, backend_for(request), answers_}, request, target, reader);
    auto* batch = std::get_if<std::unique_ptr<BatchRequest>>(&read);
    if (batch != nullptr && is_sampling())
      (*batch)->sample(std::make_shared<SampledRequest>(*sampler_, request.caller, request.address,
                                                        (*batch)->operations()));
    if (batch != nullptr) return read;
    refusal = std::get<Answer>(std::move(read));
  }
  let_read(reader, *refusal);
  return std::move(*refusal);
}

Answer Api::answer(const Route* route, const Request& request) const {
  Answer answer = dispatch(route, request);
  add_cors_headers(request, answer);
  return answer;
}

Answer Api::dispatch(const Route* route, const Request& request) const {
  // The server as a whole (RFC 9110, 9.3.7). Keys take every method that it has.
  if (request.method == "OPTIONS" && request.target == "*")
    return answer_without_route("OPTIONS", kKeyPrefix);
  const auto target = parse_target(request.target);
  if (!target) return answer_to(target.error());
  if (route == nullptr) return answer_without_route(request.method, target->path);
  if (auto refusal = refusal_for(request, *target)) return std::move(*refusal);
  auto name = percent_decode(target->path.substr(route->path.size()), false);
  return route->handler({options_, backend_for(request), answers_, std::move(name), &queue_metrics_, &job_moves_}, request, *target);
}

bool Api::is_sampling() const { return sampler_ != nullptr && sampler_->is_on(); }

AuthorizedBackend Api::backend_for(const Request& request) const {
  return {backend_, options_.access, request.caller, request.address};
}

void Api::add_cors_headers(const Request& request, Answer& answer) const {
  const std::string_view reader = pages_.reader(request.fields);
  if (reader.empty()) return;
  let_read(reader, answer);
  // Only the watch cookie is a credential that browsers add themselves, and it is bound to one origin.
  const auto target = parse_target(request.target);
  if (options_.access != nullptr && target && target->path.starts_with("/v1/watch"))
    answer.headers.add("Access-Control-Allow-Credentials", "true");
}

}  // namespace dkv::http
