#include "gateway/server/http/kv/key_request.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/protocol/answer.hpp"
#include "gateway/text/lease_text.hpp"
#include "gateway/text/operation_text.hpp"
#include "messages/text/list_text.hpp"

namespace dkv::http {

namespace {

constexpr std::string_view kFormType = "application/x-www-form-urlencoded";
constexpr std::string_view kMultipartType = "multipart/form-data";

bool is_of_type(std::string_view content_type, std::string_view wanted) {
  if (!same_name(content_type.substr(0, wanted.size()), wanted)) return false;
  const std::string_view rest = content_type.substr(wanted.size());
  return rest.empty() || rest.front() == ';' || rest.front() == ' ' || rest.front() == '\t';
}

/// The type that a body is stored with. A form's is what curl says where nobody has told it anything; and
/// what a value without a type is read as needs no record.
std::string_view type_to_keep(const Request& request) {
  const bool says_nothing =
      is_of_type(request.content_type, kFormType) || request.content_type == kUntypedValue;
  return says_nothing ? "" : request.content_type;
}

/// Refuses a body that is only a part of a value, or has one inside.
Result<void> check_is_value(const Request& request) {
  if (request.fields.content_range)
    return Error{Errc::bad_request, "Content-Range is not supported; send the whole value"};
  if (is_of_type(request.content_type, kMultipartType)) {
    return Error{
        Errc::bad_request,
        "multipart forms are not supported; send the raw value with curl --data-binary or -T, not -F"};
  }
  return {};
}

/// Leaves `number` as it is if the parameter is absent.
Result<void> take_integer_parameter(const Parameters& parameters, const char* name, std::int64_t& number) {
  const std::string* value = parameters.find(name);
  if (value == nullptr) return {};
  const char* end = value->data() + value->size();
  const auto [at, error] = std::from_chars(value->data(), end, number);
  if (error == std::errc() && at == end) return {};
  return Error{Errc::bad_request,
               std::string("the parameter '") + name + "' must be a signed 64-bit integer in decimal"};
}

Result<void> take_write_condition(KeyRequest& asked, const Fields& fields) {
  if (const auto simple = write_condition(fields)) {
    asked.condition = *simple;
    return {};
  }
  auto tags = read_condition(fields);
  if (!tags) return tags.error();
  asked.tags = std::move(*tags);
  asked.checks_tags = true;
  // No record has this version, so the first attempt only reports the present one. The hash lets the primary
  // notice an Idempotency-Key that is reused with other tags.
  const std::string text =
      std::string(fields.if_match.value_or("")).append("\n").append(fields.if_none_match.value_or(""));
  asked.condition = {Condition::Kind::version, {Epoch{UINT64_MAX}, Seq{OnceId::of(text).number}}};
  return {};
}

Result<void> take_ttl_or_lease(KeyRequest& asked, const Parameters& parameters) {
  const std::string* ttl_text = parameters.find("ttl");
  if (const std::string* id = parameters.find("lease")) {
    if (ttl_text != nullptr) return Error{Errc::bad_request, "give only one of 'ttl' and 'lease'"};
    const auto lease = read_lease_id(*id);
    if (!lease) return lease.error();
    asked.lease = *lease;
    asked.forward = true;
  } else if (ttl_text != nullptr) {
    const auto ttl = parse_ttl(*ttl_text);
    if (!ttl) return ttl.error();
    asked.ttl = *ttl;
  } else if (kind_of(asked.code).needs_ttl) {
    return Error{Errc::bad_request,
                 "the parameter 'ttl' is missing; give a duration such as 30s, or forever, or a 'lease'"};
  }
  return {};
}

/// Takes `forward`, `read` of a read and `ack` of a write, and what the fields ask for.
Result<void> take_mode(KeyRequest& asked, const Parameters& parameters, const Fields& fields) {
  auto session = session_of(fields);
  if (!session) return session.error();
  asked.session = std::move(*session);
  const auto passes_on = read_flag(parameters, "forward");
  if (!passes_on) return passes_on.error();
  if (parameters.find("forward") != nullptr) asked.forward = *passes_on;
  if (!kind_of(asked.code).writes) {
    const auto mode = parse_read_mode(parameters.find("read"));
    if (!mode) return mode.error();
    asked.read = *mode;
    auto of_read = read_condition(fields);
    if (!of_read) return of_read.error();
    asked.tags = std::move(*of_read);
    return {};
  }
  const auto mode = parse_ack_mode(parameters.find("ack"));
  if (!mode) return mode.error();
  asked.ack = *mode;
  if (auto taken = take_write_condition(asked, fields); !taken) return taken;
  const auto name = once_id(fields);
  if (!name) return name.error();
  asked.once = *name;
  return take_ttl_or_lease(asked, parameters);
}

// ---- /v1/kv/{key} ----

[[gnu::noinline]] Error no_operation(std::string_view method) {
  std::string paths;
  for (const OpCode code : all_operations()) {
    if (kind_of(code).http_method != method) continue;
    join_to(paths, " and ", "/v1/kv/KEY" + std::string(kind_of(code).http_suffix));
  }
  return {Errc::bad_request,
          std::string(method) + " applies only to " + paths + "; use PUT to store a value"};
}

/// The operation with this method whose suffix ends `path`. The longest suffix wins.
Result<OpCode> operation_of(std::string_view method, std::string_view path) {
  OpCode best{};
#pragma GCC unroll 32  // the table's texts become constants
  for (std::size_t number = 1; number <= detail::kLastOpCode; ++number) {
    const auto code = static_cast<OpCode>(number);
    const OperationKind& kind = kind_of(code);
    if (kind.http_method == method && path.ends_with(kind.http_suffix) &&
        kind.http_suffix.size() >= kind_of(best).http_suffix.size())
      best = code;
  }
  if (best != OpCode{}) return best;
  return no_operation(method);
}

Result<void> take_wait(KeyRequest& asked, const Parameters& parameters, const Request& request) {
  auto waiting = read_waiting(parameters, request);
  if (!waiting) return waiting.error();
  if (!*waiting) return {};
  asked.waiting = std::move(*waiting);
  asked.forward = true;
  if (asked.code == OpCode::get) return {};
  if (asked.condition.kind != Condition::Kind::missing)
    return Error{Errc::bad_request, "a PUT can wait only for a free key; add the header If-None-Match: *"};
  if (!asked.once) asked.once = new_once_id();
  return {};
}

[[gnu::noinline]] Result<void> take_parameters(KeyRequest& asked, const Request& request,
                                               const Target& target) {
  const OperationKind& kind = kind_of(asked.code);
  std::array<std::string_view, 6> names;
  std::size_t count = 0;
  if (kind.takes_amount) {
    for (const char* name : {"by", "min", "max"}) names[count++] = name;
  }
  names[count++] = kind.writes ? "ack" : "read";
  if (kind.takes_ttl) names[count++] = "ttl";
  if (kind.takes_lease) names[count++] = "lease";
  if (asked.code == OpCode::get || asked.code == OpCode::put) names[count++] = "wait";
  if (asked.code == OpCode::put) names[count++] = "waited";
  names[count++] = "forward";
  Parameters parameters;
  if (auto added = parameters.add(target.query, std::span(names).first(count)); !added) return added;
  if (auto taken = take_mode(asked, parameters, request.fields); !taken) return taken;
  if (!kind.takes_amount) return take_wait(asked, parameters, request);
  if (auto taken = take_integer_parameter(parameters, "by", asked.amount); !taken) return taken;
  if (auto taken = take_integer_parameter(parameters, "min", asked.bounds.min); !taken) return taken;
  return take_integer_parameter(parameters, "max", asked.bounds.max);
}

/// Whether take_parameters() has anything to read.
bool has_options(const Fields& fields, const Target& target) {
  return !target.query.empty() || fields.session || fields.if_match || fields.if_none_match ||
         fields.idempotency_key;
}

Result<void> read_full(KeyRequest& asked, const Request& request, const Target& target) {
  std::string_view path = target.path.substr(kKeyPrefix.size());
  const auto code = operation_of(asked.is_head ? "GET" : request.method, path);
  if (!code) return code.error();
  asked.code = *code;
  const OperationKind& kind = kind_of(asked.code);
  path.remove_suffix(kind.http_suffix.size());
  if (auto decoded = append_percent_decoded(path, false, asked.owned->key); !decoded) return decoded;
  if (kind.takes_amount) asked.amount = 1;
  if (kind.needs_ttl || has_options(request.fields, target)) {
    if (auto taken = take_parameters(asked, request, target); !taken) return taken;
  }
  if (kind.takes_value) {
    if (const auto is_value = check_is_value(request); !is_value) return is_value.error();
    asked.owned->value = request.body;
  } else if (!request.body.empty()) {
    return no_body_expected();
  }
  if (asked.code == OpCode::put) {
    asked.report_created = true;
    asked.owned->content_type = type_to_keep(request);
  }
  return {};
}

// ---- /get, /set, /delete ----

/// Key, value and modes from the query and, for POST, from a form body or a raw one (the value).
[[gnu::noinline]] Result<void> read_simple(KeyRequest& asked, const Request& request, const Target& target) {
  asked.is_simple = true;
  asked.code = target.path == "/set" ? OpCode::put : target.path == "/delete" ? OpCode::remove : OpCode::get;
  const bool is_set = asked.code == OpCode::put;
  if (is_set && request.method == "POST") {
    if (const auto is_value = check_is_value(request); !is_value) return is_value.error();
  }
  const bool form = request.method == "POST" && is_of_type(request.content_type, kFormType);
  const bool raw_value = is_set && request.method == "POST" && !form && !request.body.empty();
  if (!form && !raw_value && !request.body.empty()) return no_body_expected();

  Parameters parameters;
  for (const auto source : {target.query, form ? request.body : std::string_view()}) {
    const auto added = asked.code == OpCode::get ? parameters.add(source, {"key", "read", "forward"})
                       : is_set ? parameters.add(source, {"key", "value", "ttl", "lease", "ack", "forward"})
                                : parameters.add(source, {"key", "ack", "forward"});
    if (!added) return added.error();
  }
  if (const auto taken = take_mode(asked, parameters, request.fields); !taken) return taken.error();
  const auto* key = parameters.find("key");
  if (!key) return Error{Errc::bad_request, "the parameter 'key' is missing"};
  asked.owned->key = *key;
  if (!is_set) return {};
  const auto* value = parameters.find("value");
  if (value && raw_value)
    return Error{Errc::bad_request, "the value is given twice: as a parameter and as the body"};
  const bool empty_body_meant = request.method == "POST" && !form && !request.content_type.empty();
  const bool no_value = !value && !raw_value && !empty_body_meant;
  if (no_value)
    return Error{Errc::bad_request, "the parameter 'value' is missing; an empty value is sent as 'value='"};
  asked.owned->value = value ? *value : std::string(request.body);
  if (!value) asked.owned->content_type = type_to_keep(request);
  return {};
}

// ---- /v1/leases ----

Result<void> read_new_lease(KeyRequest& asked, const Target& target) {
  asked.code = OpCode::lease_grant;
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"ttl", "key"}); !added) return added.error();
  const std::string* ttl_text = parameters.find("ttl");
  if (ttl_text == nullptr)
    return Error{Errc::bad_request, "the parameter 'ttl' is missing; give a duration such as 15s"};
  const auto ttl = read_lease_ttl(*ttl_text);
  if (!ttl) return ttl.error();
  asked.ttl = {Ttl::Kind::limited, static_cast<std::uint64_t>(ttl->count())};
  if (const std::string* key = parameters.find("key")) {
    if (key->empty()) return Error{Errc::bad_request, "the parameter 'key' is empty"};
    asked.owned->key = *key;
  }
  return {};
}

[[gnu::noinline]] Result<void> read_lease_request(KeyRequest& asked, const Request& request,
                                                  const Target& target) {
  if (!request.body.empty()) return no_body_expected();
  if (target.path == kLeasesPath) return read_new_lease(asked, target);
  if (const auto none = expect_no_parameters(target); !none) return none.error();
  const auto lease = read_lease_id(target.path.substr(kLeaseIdPrefix.size()));
  if (!lease) return lease.error();
  asked.code = request.method == "DELETE" ? OpCode::lease_revoke : OpCode::lease_renew;
  asked.owned->key = lease_key(*lease);
  return {};
}

}  // namespace

Operation KeyRequest::operation() const {
  Operation made;
  describe(made);
  return made;
}

void KeyRequest::describe(Operation& made) const {
  made.code = code;
  made.key = owned->key;
  made.value = owned->value;
  made.report_created = report_created;
  made.condition = condition;
  made.amount = amount;
  made.ttl = ttl;
  made.number = once.number;
  made.content_type = owned->content_type;
  made.tells_type = code == OpCode::get;
  if (code == OpCode::get && !has_room) made.max_value_bytes = is_head ? 0 : kSmallBytes;
  made.bounds = bounds;
  if (lease) made.attach(lease);
  made.set_lease_owner(lease_owner);
}

[[gnu::flatten]] void KeyRequest::fill(rpc::Request& request) const {
  request.read = read;
  request.ack = ack;
  request.client_id = once.client_id;
  describe(request.operations.emplace_back());
  request.session = session;
  if (waiting) request.wait = waiting->for_primary();
  request.owner = owned;
}

bool KeyRequest::prepare_next_attempt(rpc::Reply& reply) {
  if (!checks_tags) return false;
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (!results || results->size() != 1 || results->front().code != Errc::condition_failed) return false;
  const auto next = tags.for_write(results->front().version);
  if (!next || *next == condition) return false;  // if the condition held, a bound has failed
  if (next->kind == Condition::Kind::missing && kind_of(code).needs_record) {
    results->front() = OperationResult::failed(Errc::not_found, "no such key");
    return false;
  }
  condition = *next;
  // The primary keeps each attempt's outcome, so a repeated request replays the same attempts.
  if (once) ++once.number;
  return true;
}

Result<void> read_body_as_value(KeyRequest& asked, const Request& request) {
  if (auto is_value = check_is_value(request); !is_value) return is_value;
  asked.owned->value = request.body;
  asked.owned->content_type = type_to_keep(request);
  return {};
}

Result<void> read_key_request(KeyRequest& asked, const Request& request, const Target& target,
                              bool node_forwards) {
  asked.origin = target.origin;
  asked.is_head = request.method == "HEAD";
  asked.is_tls = request.is_tls;
  asked.forward = true;  // many clients take a 307 for a success
  if (target.path.starts_with(kKeyPrefix)) return read_full(asked, request, target);
  if (target.path.starts_with(kLeasesPath)) return read_lease_request(asked, request, target);
  asked.forward = node_forwards || request.caller != nullptr;  // clients drop Authorization on a redirect
  return read_simple(asked, request, target);
}

}  // namespace dkv::http
