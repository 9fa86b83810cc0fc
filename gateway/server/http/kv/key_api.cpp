#include "gateway/server/http/kv/key_api.hpp"

#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

[[gnu::noinline]] Answer lease_answer(const OperationResult& result, const KeyRequest& asked) {
  Answer answer{204, "", "", {}};
  if (asked.code == OpCode::lease_renew)
    answer.headers.add("X-TTL-Ms", std::to_string(lease_in(asked.owned->key)->ttl_ms));
  if (asked.code != OpCode::lease_grant) return answer;
  answer = plain(201, result.value);
  answer.headers.add("Location", std::string(kLeaseIdPrefix) + result.value);
  answer.headers.add("X-TTL-Ms", std::to_string(asked.ttl.ms));
  return answer;
}

/// Turns a reply that is not one result into a failed one.
[[gnu::noinline]] OperationResult& make_failure(const KeyRequest& asked, rpc::Reply& reply) {
  if (!std::holds_alternative<Error>(reply.body)) {
    // The operation went out: only a read is known to have changed nothing.
    reply.body = Error{kind_of(asked.code).writes ? Errc::unknown_outcome : Errc::internal,
                       "unexpected reply from the node; see its log"};
  }
  return reply.body.emplace<std::vector<OperationResult>>(results_of(std::move(reply.body), 1)).front();
}

Answer write_answer(OperationResult& result, const KeyRequest& asked) {
  Answer answer;
  answer.status = !asked.report_created ? 204 : result.created ? 201 : 200;
  if (asked.code != OpCode::remove) answer.headers.add("ETag", EtagText(result.version).view());
  if (const OperationKind& kind = kind_of(asked.code); kind.answers_value) {
    answer.status = 200;
    answer.content_type = kind.takes_amount ? "text/plain" : kUntypedValue;
    answer.body = std::move(result.value);
  }
  return answer;
}

Answer read_answer(OperationResult& result, const KeyRequest& asked) {
  Answer answer;
  answer.headers.add("ETag", EtagText(result.version).view());
  if (result.ttl_ms != 0) answer.headers.add("X-TTL-Ms", std::to_string(result.ttl_ms));
  if (!result.lease().empty()) answer.headers.add("X-Lease", result.lease());
  if (asked.tags.known.has(result.version)) {
    answer.status = 304;
    return answer;
  }
  answer.body = std::move(result.value);
  answer.omitted_bytes = result.omitted_bytes;
  describe_value(result, answer);
  return answer;
}

Answer success_answer(OperationResult& result, const KeyRequest& asked) {
  if (!kind_of(asked.code).writes) return read_answer(result, asked);
  if (is_on_lease(asked.code)) return lease_answer(result, asked);
  return asked.is_simple ? plain(200, "OK") : write_answer(result, asked);
}

}  // namespace

void describe_value(const OperationResult& result, Answer& answer) {
  if (result.content_type) {
    answer.headers.add("Content-Type", *result.content_type);
  } else {
    answer.content_type = kUntypedValue;
  }
  // A browser neither guesses that a value is a page, nor lets it do anything if it is shown as one.
  answer.headers.add("X-Content-Type-Options", "nosniff");
  answer.headers.add("Content-Security-Policy", "sandbox");
}

[[gnu::noinline]] KeyApi::Begun KeyApi::Begun::refused(Answer why) {
  return {nullptr, std::make_unique<Answer>(std::move(why))};
}

KeyApi::Begun KeyApi::begin(const AuthorizedBackend& backend, const Request& request, const Target& target,
                            bool may_wait, std::unique_ptr<KeyRequest> spare) {
  auto asked = spare ? std::move(spare) : std::make_unique<KeyRequest>();
  if (const auto read = read_key_request(*asked, request, target, options_.forwards); !read)
    return Begun::refused(answer_to(read.error()));
  if (asked->code == OpCode::lease_grant && asked->owned->key.empty()) {
    auto key = shard_names_.key_for_lease(may_wait);
    if (!key && !may_wait) return {};
    if (!key)
      return Begun::refused(answer_to(Error{Errc::unavailable, "the node has no topology yet; retry"}));
    asked->owned->key = std::move(*key);
  }
  Operation operation = asked->operation();
  if (const auto allowed = backend.admit(operation, asked->once); !allowed)
    return Begun::refused(answer_to(allowed.error()));
  scope_lease(request.caller, operation);
  asked->lease_owner = operation.lease_owner();
  if (const auto fits = check(operation, options_.max_value_bytes); !fits) {
    if (!may_wait && shard_names_.are_old()) return {};
    if (may_wait) shard_names_.refresh_if_old();
    return Begun::refused(failure(OperationResult::failed(fits.error().code, fits.error().message), *asked));
  }
  if (request.fields.is_stream) asked->forward = true;
  return {.question = std::move(asked)};
}

std::optional<Answer> KeyApi::redirect_without_body(const Request& request, const Target& target) {
  // A form may hold the key: then there is no telling yet, and this is an error.
  KeyRequest asked;
  if (!read_key_request(asked, request, target, options_.forwards) || asked.forward) return std::nullopt;
  if (request.method == "GET" || !kind_of(asked.code).takes_value) return std::nullopt;
  const auto fits = check({asked.code, asked.owned->key, ""}, options_.max_value_bytes);
  if (!fits) return std::nullopt;
  const auto owner = shard_names_.owner_elsewhere(asked.owned->key, options_.node_name);
  if (!owner) return std::nullopt;
  return redirect(*owner, asked);
}

Answer KeyRequest::finish(KeyApi& keys, rpc::Reply& reply) const { return keys.finish(*this, reply); }

[[gnu::flatten]] Answer KeyApi::finish(const KeyRequest& asked, rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  OperationResult& result =
      results != nullptr && results->size() == 1 ? results->front() : make_failure(asked, reply);
  if (result.code == Errc::ok && !kind_of(asked.code).writes && asked.tags.wanted &&
      !asked.tags.wanted->has(result.version)) {
    result.code = Errc::condition_failed;
    result.message = "the record's version does not match If-Match";
  }
  Answer answer = result.code == Errc::ok ? success_answer(result, asked) : failure(result, asked);
  if (result.code == Errc::ok) add_shard(answer, asked);
  return answer;
}

[[gnu::noinline]] Answer KeyApi::failure(const OperationResult& result, const KeyRequest& asked) {
  if (result.code == Errc::moved && result.moved) return redirect(*result.moved, asked);
  auto answer = answer_to(Error{result.code, result.message});
  if (answer.status == 307) answer.status = 500;  // moved, but nobody says where to
  if (result.code == Errc::condition_failed && result.version != Position{})
    answer.headers.add("ETag", etag(result.version));
  // A client that repeats its wait with the last ETag must wait for the key's return.
  if (result.code == Errc::not_found && asked.waiting) answer.headers.add("ETag", etag(Position{}));
  add_shard(answer, asked);
  return answer;
}

/// Adds what every answer about a key carries.
void KeyApi::add_shard(Answer& answer, const KeyRequest& asked) {
  if (const auto name = shard_names_.of(asked.owned->key); !name.empty()) answer.headers.add("X-Shard", name);
  if (asked.session) answer.headers.add("X-Session", session_text(*asked.session));
}

Answer KeyApi::redirect(const Moved& moved, const KeyRequest& asked) {
  shard_names_.saw_version(moved.topology_version);
  const auto unavailable = [&](std::string why) {
    auto refusal = answer_to(Error{Errc::unavailable, std::move(why)});
    refusal.headers.add("X-Shard", moved.shard_name);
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
                                 ": follow Location (curl -L), or set forward=true");
  answer.headers.add("Location", location);
  answer.headers.add("X-Shard", moved.shard_name);
  return answer;
}

}  // namespace dkv::http
