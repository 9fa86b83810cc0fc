#include "gateway/http/kv/key_api.hpp"

#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

/// Of a successful answer.
constexpr std::size_t kMostHeaders = 7;

Answer lease_answer(const OperationResult& result, const KeyRequest& asked) {
  Answer answer{204, "", "", {}};
  if (asked.code == OpCode::lease_renew)
    answer.headers.emplace_back("X-TTL-Ms", std::to_string(lease_in(asked.owned->key)->ttl_ms));
  if (asked.code != OpCode::lease_grant) return answer;
  answer = plain(201, result.value);
  answer.headers.emplace_back("Location", std::string(kLeaseIdPrefix) + result.value);
  answer.headers.emplace_back("X-TTL-Ms", std::to_string(asked.ttl.ms));
  return answer;
}

}  // namespace

KeyApi::Begun KeyApi::begin(const AuthorizedBackend& backend, const Request& request, const Target& target,
                            bool may_wait) {
  auto asked = std::make_unique<KeyRequest>();
  if (const auto read = read_key_request(*asked, request, target); !read)
    return {.answer = answer_to(read.error())};
  if (asked->code == OpCode::lease_grant && asked->owned->key.empty()) {
    auto key = shard_names_.key_for_lease(may_wait);
    if (!key && !may_wait) return {};
    if (!key) return {.answer = answer_to(Error{Errc::unavailable, "the node has no topology yet; retry"})};
    asked->owned->key = std::move(*key);
  }
  Operation operation = asked->operation();
  if (const auto allowed = backend.admit(operation, asked->once); !allowed)
    return {.answer = answer_to(allowed.error())};
  scope_lease(request.caller, operation);
  asked->lease_owner = operation.lease_owner();
  if (const auto fits = check(operation, options_.max_value_bytes); !fits) {
    if (!may_wait && shard_names_.are_old()) return {};
    if (may_wait) shard_names_.refresh_if_old();
    return {.answer = failure(OperationResult::failed(fits.error().code, fits.error().message), *asked)};
  }
  asked->forward = asked->forward || options_.forwards || request.fields.is_stream;
  return {.question = std::move(asked)};
}

std::optional<Answer> KeyApi::redirect_without_body(const Request& request, const Target& target) {
  // A form may hold the key: then there is no telling yet, and this is an error.
  KeyRequest asked;
  if (!read_key_request(asked, request, target) || asked.forward || options_.forwards) return std::nullopt;
  if (request.method == "GET" || !kind_of(asked.code).takes_value) return std::nullopt;
  const auto fits = check({asked.code, asked.owned->key, ""}, options_.max_value_bytes);
  if (!fits) return std::nullopt;
  const auto owner = shard_names_.owner_elsewhere(asked.owned->key, options_.node_name);
  if (!owner) return std::nullopt;
  return redirect(*owner, asked);
}

bool KeyApi::must_forward(const KeyRequest& asked, const rpc::Reply& reply) {
  if (!asked.forward) return false;
  if (const auto* error = std::get_if<Error>(&reply.body)) return error->code == Errc::unavailable;
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr || results->empty()) return false;
  return results->front().code == Errc::moved || results->front().code == Errc::unavailable;
}

Answer KeyRequest::finish(KeyApi& keys, rpc::Reply&& reply) const {
  return keys.finish(*this, std::move(reply));
}

Answer KeyApi::finish(const KeyRequest& asked, rpc::Reply&& reply) {
  auto result = result_of(asked, std::move(reply));
  return result.code == Errc::ok ? done(std::move(result), asked) : failure(result, asked);
}

OperationResult KeyApi::result_of(const KeyRequest& asked, rpc::Reply&& reply) {
  if (auto* error = std::get_if<Error>(&reply.body))
    return OperationResult::failed(error->code, std::move(error->message));
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results && results->size() == 1) return std::move(results->front());
  // The operation went out: only a read is known to have changed nothing.
  const auto code = kind_of(asked.code).writes ? Errc::unknown_outcome : Errc::internal;
  return OperationResult::failed(code, "unexpected reply from the node; see its log");
}

Answer KeyApi::done(OperationResult&& result, const KeyRequest& asked) {
  const OperationKind kind = kind_of(asked.code);
  if (!kind.writes) return found(std::move(result), asked);
  if (is_on_lease(asked.code)) return with_shard(lease_answer(result, asked), asked);
  if (asked.is_simple) return with_shard(plain(200, "OK"), asked);
  Answer answer{204, "", "", {}};
  answer.headers.reserve(kMostHeaders);
  if (asked.code != OpCode::remove) answer.headers.emplace_back("ETag", etag(result.version));
  if (asked.report_created) answer.status = result.created ? 201 : 200;
  if (kind.answers_value) {
    answer.status = 200;
    answer.content_type = kind.takes_amount ? "text/plain" : kUntypedValue;
    answer.room.emplace();  // the write is done, so its answer must not be refused
    answer.body = std::move(result.value);
  }
  return with_shard(std::move(answer), asked);
}

Answer KeyApi::found(OperationResult&& result, const KeyRequest& asked) {
  if (asked.tags.wanted && !asked.tags.wanted->has(result.version)) {
    auto other =
        OperationResult::failed(Errc::condition_failed, "the record's version does not match If-Match");
    other.version = result.version;
    return failure(other, asked);
  }
  Answer answer{200, kUntypedValue, {}, {}};
  answer.headers.reserve(kMostHeaders);
  answer.headers.emplace_back("ETag", etag(result.version));
  if (result.ttl_ms != 0) answer.headers.emplace_back("X-TTL-Ms", std::to_string(result.ttl_ms));
  if (!result.lease().empty()) answer.headers.emplace_back("X-Lease", result.lease());
  if (asked.tags.known.has(result.version)) {
    answer.status = 304;
    answer.content_type = {};
  } else {
    answer.body = std::move(result.value);
    if (result.content_type) {
      answer.content_type = {};
      answer.headers.emplace_back("Content-Type", *result.content_type);
    }
    // A browser neither guesses that a value is a page, nor lets it do anything if it is shown as one.
    answer.headers.emplace_back("X-Content-Type-Options", "nosniff");
    answer.headers.emplace_back("Content-Security-Policy", "sandbox");
  }
  return with_shard(std::move(answer), asked);
}

Answer KeyApi::failure(const OperationResult& result, const KeyRequest& asked) {
  if (result.code == Errc::moved && result.moved) return redirect(*result.moved, asked);
  auto answer = answer_to(Error{result.code, result.message});
  if (answer.status == 307) answer.status = 500;  // moved, but nobody says where to
  if (result.code == Errc::condition_failed && result.version != Position{})
    answer.headers.emplace_back("ETag", etag(result.version));
  return with_shard(std::move(answer), asked);
}

/// Adds what every answer about a key carries.
Answer KeyApi::with_shard(Answer&& answer, const KeyRequest& asked) {
  auto name = shard_names_.of(asked.owned->key);
  if (!name.empty()) answer.headers.emplace_back("X-Shard", std::move(name));
  return with_session(std::move(answer), asked.session);
}

Answer KeyApi::redirect(const Moved& moved, const KeyRequest& asked) {
  shard_names_.saw_version(moved.topology_version);
  const auto unavailable = [&](std::string why) {
    auto refusal = answer_to(Error{Errc::unavailable, std::move(why)});
    refusal.headers.emplace_back("X-Shard", moved.shard_name);
    return refusal;
  };
  // A redirect to ourselves would loop: two parts of this node disagree for a moment.
  if (moved.node_name == options_.node_name || moved.http_endpoint.empty())
    return unavailable("the shard's primary is changing; retry");
  if (options_.is_foreign && options_.is_foreign(moved.http_endpoint)) {
    return unavailable("node " + moved.node_name + " is down: the last node that answered at " +
                       moved.http_endpoint + " belongs to another cluster");
  }
  const auto location =
      (asked.is_tls ? "https://" : "http://") + moved.http_endpoint + std::string(asked.origin);
  auto answer = error_answer(307, "moved",
                             "the key belongs to shard " + moved.shard_name + ", on node " + moved.node_name +
                                 ": follow Location (curl -L), or add forward=true");
  answer.headers.emplace_back("Location", location);
  answer.headers.emplace_back("X-Shard", moved.shard_name);
  return answer;
}

}  // namespace dkv::http
