#include "gateway/http/api.hpp"

#include <algorithm>
#include <charconv>

#include "gateway/http/kv/batch.hpp"
#include "gateway/http/kv/conditions.hpp"
#include "gateway/http/json.hpp"
#include "gateway/http/admin/layout.hpp"
#include "gateway/http/admin/openapi.hpp"
#include "gateway/http/kv/scan.hpp"
#include "gateway/http/kv/watch.hpp"
#include "gateway/remove_all.hpp"
#include "messages/no_reply.hpp"
#include "topology/codec.hpp"

namespace dkv::http {

namespace {

constexpr std::string_view kIndex = R"(distri-kv: a sharded, replicated key-value store

  curl -L -X PUT --data-binary 'Ada' HOST/v1/kv/name    store a value (any bytes, keys percent-encoded);
                                                        -L follows to the node that owns the key; or add
                                                        ?forward=true, and the node that is asked passes it on
  curl -L HOST/v1/kv/name                               read it
  curl -L 'HOST/v1/kv/name?read=replica'                read a copy that may be slightly behind
  curl -L -X DELETE HOST/v1/kv/name                     delete it
  curl -L -X POST 'HOST/v1/kv/visits/incr?by=1'         count: add to a number
  curl -L -X PUT -d 'data' 'HOST/v1/kv/session?ttl=30m' a record that is removed after half an hour; how long it has
  curl -L -X POST 'HOST/v1/kv/session/touch?ttl=30m'    yet to live stands in X-TTL-Ms; give it another time

  curl -L -X PUT -H 'If-None-Match: *' ...              only when the key is missing, or
  curl -L -X PUT -H 'If-Match: "7-1042"' ...            only over the record with this ETag; else 412

  curl -L -X POST -H 'Idempotency-Key: order-17' ...    may be sent again: it is done once
  curl -L -H 'X-Session: new' ...                       with what X-Session the answer has, a read of a replica
                                                        shows nothing older than that

  curl 'HOST/v1/kv?prefix=user/&limit=100'              records in the order of their keys, from any node;
                                                        &cursor= of one page for the next
  curl 'HOST/v1/kv?prefix=user/&delimiter=/'            its direct children: what has a / behind them is one item
  curl 'HOST/v1/kv?prefix=user/&count=true'             how many keys there are
  curl -X DELETE 'HOST/v1/kv?prefix=user/'              delete them all, key by key

  curl -N 'HOST/v1/watch?prefix=user/'                  what happens to keys, as it happens, from any node

  curl HOST/v1/batch -d '{"operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "b", "value": "c"}]}'
                                                        many at once, from any node; with "atomic": true
                                                        all or nothing

  curl -L 'HOST/set?key=name&value=Ada'                 the same in its simplest form
  curl -L 'HOST/get?key=name'
  curl -L 'HOST/delete?key=name'

  curl HOST/v1/topology                                 nodes, shards, slots
  curl -X PUT 'HOST/v1/nodes/pune?host=127.0.0.10'      add a node; -X DELETE removes one, once others have its copies
  curl -X PUT HOST/v1/copies/delhi/pune                 another copy of a shard; -X DELETE gives one up
  curl -X PUT 'HOST/v1/keepers?nodes=delhi,mumbai,pune' who keeps the topology
  curl -X PUT 'HOST/v1/shards/pune?nodes=pune,delhi'    add a shard, which gets its share of all records;
                                                        -X DELETE gives them to the others, and removes it
  curl -X PUT 'HOST/v1/shards/pune?weight=2'            give a shard another share
  curl -X POST HOST/v1/rebalance                        move records until each shard has its share; with ?pause=true,
                                                        ?resume=true, ?stop=true or ?limit=10 (MiB/s) say how
  curl HOST/v1/status                                   this node's copies and how far they are
  curl HOST/v1/openapi.json                             all of this, for tools
  curl HOST/readyz                                      200 when this node can serve
  curl HOST/metrics                                     what it counts, for Prometheus
  curl HOST/healthz                                     200 when this process lives
)";

/// Of an answer with a value.
constexpr std::size_t kMostHeaders = 7;

constexpr std::string_view kReadyButIsolated =
    "ready, but isolated: this node reaches no majority of the keepers, and does not hear of changes\n";

Answer json(std::string body) { return {200, "application/json", std::move(body), {}}; }

Result<void> no_parameters(const Target& target) { return Parameters().add(target.query, {}); }

Answer with_session(Answer answer, const std::shared_ptr<Session>& session) {
  if (session) answer.headers.emplace_back("X-Session", session_text(*session));
  return answer;
}

/// Which methods there are.
Answer allowed(const std::vector<std::string_view>& methods) {
  std::string all;
  for (const auto method : methods) all += std::string(method) + ", ";
  return {204, "", "", {{"Allow", all + "OPTIONS"}}};
}

}  // namespace

struct Api::Route {
  std::string_view path;
  std::vector<std::string_view> methods;
  Handler handler;  // none: it is for one key
  bool fits(std::string_view target_path) const {
    const bool takes_more = path.size() > 1 && path.ends_with('/');
    return takes_more ? target_path.starts_with(path) : target_path == path;
  }
  bool takes(std::string_view method) const {
    return std::find(methods.begin(), methods.end(), method) != methods.end();
  }
};

const std::vector<Api::Route>& Api::routes() {
  static const std::vector<Route> all = {
      {kKeyPrefix, {"GET", "HEAD", "PUT", "DELETE", "POST"}, nullptr},
      {"/get", {"GET", "HEAD"}, nullptr},
      {"/set", {"GET", "POST"}, nullptr},
      {"/delete", {"GET", "POST", "DELETE"}, nullptr},
      {"/", {"GET", "HEAD"}, &Api::index},
      {"/healthz", {"GET", "HEAD"}, &Api::health},
      {"/readyz", {"GET", "HEAD"}, &Api::readiness},
      {"/metrics", {"GET", "HEAD"}, &Api::metrics},
      {"/v1/kv", {"GET", "HEAD", "DELETE"}, &Api::scan},
      {"/v1/batch", {"POST"}, &Api::batch},
      {"/v1/watch", {"GET", "HEAD"}, &Api::watch},
      {"/v1/openapi.json", {"GET", "HEAD"}, &Api::openapi},
      {"/v1/status", {"GET", "HEAD"}, &Api::status},
      {"/v1/topology", {"GET", "HEAD"}, &Api::topology},
      {kNodesPath, {"PUT", "DELETE"}, &Api::layout},
      {kCopiesPath, {"PUT", "DELETE"}, &Api::layout},
      {kKeepersPath, {"PUT"}, &Api::layout},
      {kShardsPath, {"PUT", "DELETE"}, &Api::layout},
      {kRebalancePath, {"POST"}, &Api::layout},
  };
  return all;
}

std::vector<std::string_view> Api::paths() {
  std::vector<std::string_view> paths;
  for (const Route& route : routes()) paths.push_back(route.path);
  return paths;
}

Api::Begun Api::begin(const Request& request, bool may_wait) {
  Begun begun = read(request, may_wait);
  const std::string_view reader = pages_.reader(request.fields);
  if (begun.answer) let_read(reader, *begun.answer);
  if (begun.question) begun.question->page = reader;
  return begun;
}

Api::Begun Api::read(const Request& request, bool may_wait) {
  const auto target = parse_target(request.target);
  if (!target) return {};
  const auto route = std::find_if(routes().begin(), routes().end(),
                                  [&](const Route& one) { return one.fits(target->path); });
  if (route == routes().end() || route->handler || !route->takes(request.method)) return {};
  if (auto refusal = pages_.refusal(request, *target)) return {.answer = std::move(refusal)};
  auto asked = read_key_request(request, *target);
  if (!asked) return {.answer = answer_to(asked.error())};
  if (const auto fits = check(asked->operation(), options_.max_value_bytes); !fits) {
    if (!may_wait && shard_names_.are_old()) return {};
    shard_names_.refresh_if_old();
    return {.answer = failure(OperationResult::failed(fits.error().code, fits.error().message), *asked)};
  }
  asked->forward = asked->forward || options_.forwards || request.fields.is_stream;
  return {.question = std::make_unique<KeyRequest>(std::move(*asked))};
}

Answer Api::answer(const Request& request) {
  Answer answer = answer_of(request);
  let_read(pages_.reader(request.fields), answer);
  return answer;
}

Answer Api::answer_of(const Request& request) {
  const bool asks_for_methods = request.method == "OPTIONS";
  // Of the server as a whole (RFC 9110, 9.3.7).
  if (asks_for_methods && request.target == "*") return allowed({"GET", "HEAD", "PUT", "DELETE", "POST"});
  const auto target = parse_target(request.target);
  if (!target) return answer_to(target.error());
  for (const auto& route : routes()) {
    if (!route.fits(target->path)) continue;
    if (route.handler && route.takes(request.method)) {
      auto refusal = pages_.refusal(request, *target);
      return refusal ? std::move(*refusal) : (this->*route.handler)(request, *target);
    }
    auto answer = allowed(route.methods);
    if (asks_for_methods) return answer;
    auto refusal =
        error_answer(405, "method_not_allowed", "this path takes " + answer.headers.front().second);
    refusal.headers = std::move(answer.headers);
    return refusal;
  }
  return error_answer(404, "unknown_path", "there is nothing here: GET / lists what there is");
}

std::optional<Answer> Api::redirect_without_body(const Request& request) {
  const auto target = parse_target(request.target);
  if (!target) return std::nullopt;
  const bool put = request.method == "PUT" && target->path.starts_with(kKeyPrefix);
  const bool set = request.method == "POST" && target->path == "/set";
  if (!put && !set) return std::nullopt;
  // A form may hold the key: then there is no telling yet, and this is an error.
  const auto asked = read_key_request(request, *target);
  if (!asked || asked->forward || options_.forwards) return std::nullopt;
  const auto fits = check({asked->code, asked->owned->key, ""}, options_.max_value_bytes);
  if (!fits) return std::nullopt;
  const auto owner = shard_names_.owner_elsewhere(asked->owned->key, options_.node_name);
  if (!owner) return std::nullopt;
  return redirect(*owner, *asked);
}

// ---- for one key ----

bool Api::is_to_be_passed_on(const KeyRequest& asked, const rpc::Reply& reply) {
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  return asked.forward && results && results->size() == 1 && results->front().code == Errc::moved;
}

Answer Api::finish(const KeyRequest& asked, rpc::Reply reply) {
  Answer answer = outcome(asked, std::move(reply));
  let_read(asked.page, answer);
  return answer;
}

Answer Api::outcome(const KeyRequest& asked, rpc::Reply reply) {
  auto result = result_of(asked, std::move(reply));
  return result.code == Errc::ok ? done(std::move(result), asked) : failure(result, asked);
}

OperationResult Api::result_of(const KeyRequest& asked, rpc::Reply reply) {
  if (auto* error = std::get_if<Error>(&reply.body))
    return OperationResult::failed(error->code, std::move(error->message));
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results && results->size() == 1) return std::move(results->front());
  // The operation went out: only a read is known to have changed nothing.
  const auto code = asked.code == OpCode::get ? Errc::internal : Errc::unknown_outcome;
  return OperationResult::failed(code, "the node's answer was not one to this request");
}

Answer Api::done(OperationResult result, const KeyRequest& asked) {
  if (asked.code == OpCode::get) return found(std::move(result), asked);
  if (asked.is_simple) return with_shard(plain(200, "OK"), asked);
  Answer answer{204, "", "", {}};
  if (asked.code != OpCode::remove) answer.headers.emplace_back("ETag", etag(result.version));
  if (asked.code == OpCode::put) answer.status = result.created ? 201 : 200;
  if (asked.code == OpCode::increment) {
    answer.status = 200;
    answer.content_type = "text/plain";
    answer.body = std::move(result.value);
  }
  return with_shard(std::move(answer), asked);
}

Answer Api::found(OperationResult result, const KeyRequest& asked) {
  if (asked.tags.wanted && !asked.tags.wanted->has(result.version)) {
    auto other = OperationResult::failed(Errc::condition_failed, "the record has another version");
    other.version = result.version;
    return failure(other, asked);
  }
  Answer answer{200, kUntypedValue, {}, {}};
  answer.headers.reserve(kMostHeaders);
  answer.headers.emplace_back("ETag", etag(result.version));
  if (result.ttl_ms != 0) answer.headers.emplace_back("X-TTL-Ms", std::to_string(result.ttl_ms));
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

Answer Api::failure(const OperationResult& result, const KeyRequest& asked) {
  if (result.code == Errc::moved && result.moved) return redirect(*result.moved, asked);
  auto answer = answer_to(Error{result.code, result.message});
  if (answer.status == 307) answer.status = 500;  // moved, but nobody says where to
  if (result.code == Errc::condition_failed && result.version != Position{})
    answer.headers.emplace_back("ETag", etag(result.version));
  return with_shard(std::move(answer), asked);
}

/// Adds what every answer about a key carries.
Answer Api::with_shard(Answer answer, const KeyRequest& asked) {
  auto name = shard_names_.of(asked.owned->key);
  if (!name.empty()) answer.headers.emplace_back("X-Shard", std::move(name));
  return with_session(std::move(answer), asked.session);
}

Answer Api::redirect(const Moved& moved, const KeyRequest& asked) {
  shard_names_.saw_version(moved.topology_version);
  const auto unavailable = [&](std::string why) {
    auto refusal = answer_to(Error{Errc::unavailable, std::move(why)});
    refusal.headers.emplace_back("X-Shard", moved.shard_name);
    return refusal;
  };
  // A redirect to ourselves would loop: two parts of this node disagree for a moment.
  if (moved.node_name == options_.node_name || moved.http_endpoint.empty())
    return unavailable("the shard is changing hands: retry");
  if (options_.is_foreign && options_.is_foreign(moved.http_endpoint)) {
    return unavailable("node " + moved.node_name + " is down: the last node that answered at " +
                       moved.http_endpoint + " belongs to another cluster");
  }
  const auto location = "http://" + moved.http_endpoint + std::string(asked.origin);
  auto answer = error_answer(307, "moved",
                             "the key belongs to shard " + moved.shard_name + ", on node " + moved.node_name +
                                 ": follow Location (curl -L), or add forward=true");
  answer.headers.emplace_back("Location", location);
  answer.headers.emplace_back("X-Shard", moved.shard_name);
  return answer;
}

// ---- /v1/batch ----

Answer Api::batch(const Request& request, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  auto asked = read_batch(request.body);
  if (!asked) return answer_to(asked.error());
  const auto name = once_id(request.fields);
  if (!name) return answer_to(name.error());
  const auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  set_once(*asked, *name);
  // What a batch has written cannot be refused any more: so there must be room for the answer first.
  const bool has_writes = rpc::has_writes(*asked);
  auto room = has_writes ? room_for(*asked) : std::nullopt;
  if (has_writes && !room) return no_room();
  const auto results = backend_.execute(*asked, *session);
  auto answer = with_session(json(batch_json(asked->operations, results)), *session);
  answer.room = std::move(room);
  if (!asked->atomic) return answer;
  // As a whole it has one outcome: that of the operation that was in the way.
  for (const OperationResult& result : results) {
    if (!is_answer(result.code) && result.code != Errc::aborted) answer.status = http_status(result.code);
  }
  if (answer.status == 429 || answer.status == 503) answer.headers.emplace_back("Retry-After", "1");
  return answer;
}

/// Other batches give theirs back within milliseconds; clients that do not read keep theirs for longer.
std::optional<ByteBudget::Share> Api::room_for(const rpc::Request& batch) {
  constexpr std::chrono::milliseconds kPatience{250};
  const std::size_t bytes = most_result_bytes(batch.operations, options_.max_value_bytes);
  if (bytes <= kSmallBytes) return ByteBudget::Share();
  return answers_.take_within(std::min(bytes, options_.max_batch_answer_bytes), kPatience);
}

// ---- /v1/kv ----

Answer Api::scan(const Request& request, const Target& target) {
  if (request.method == "DELETE") return remove_all(request, target);
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto options = read_scan(target);
  if (!options) return answer_to(options.error());
  auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  options->session = *session;
  const auto page = backend_.scan(*options);
  if (!page) return answer_to(page.error());
  return with_session(json(options->count_only ? count_json(*page) : page_json(*page, options->keys_only)),
                      *session);
}

/// As far as it comes in half of the time that an answer may take, so that the last page has as much.
Answer Api::remove_all(const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto asked = read_remove(target);
  if (!asked) return answer_to(asked.error());
  const auto condition = write_condition(request.fields);
  if (!condition) return answer_to(condition.error());
  if (*condition != Condition{} || request.fields.idempotency_key)
    return answer_to(
        Error{Errc::bad_request, "a delete of many keys takes no condition and no Idempotency-Key"});
  const auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  const auto until = std::chrono::steady_clock::now() + options_.call_timeout / 2;
  const auto removed = dkv::remove_all(
      asked->options, until, [&](const ScanOptions& what) { return backend_.scan(what); },
      [&](const std::vector<Operation>& removes) {
        rpc::Request batch;
        batch.ack = asked->ack;
        batch.operations = removes;
        return backend_.execute(batch, *session);
      });
  if (!removed) return answer_to(removed.error());
  return with_session(json(removed_json(*removed)), *session);
}

// ---- /v1/watch ----

Answer Api::watch(const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto asked = read_watch(target, request.fields);
  if (!asked) return answer_to(asked.error());
  Answer answer{200, kStreamType, "", {}};
  if (request.method == "HEAD") return answer;
  answer.watch = std::make_shared<const WatchAsked>(std::move(*asked));
  return answer;
}

// ---- about the node ----

rpc::Reply Api::ask(rpc::Type type) {
  rpc::Request request;
  request.type = type;
  return backend_.call(std::move(request), options_.call_timeout);
}

Answer Api::index(const Request& request, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  return plain(200, kIndex);
}

Answer Api::openapi(const Request& request, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  return json(std::string(kOpenApi));
}

Answer Api::health(const Request&, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  return plain(200, "ok\n");
}

Answer Api::metrics(const Request&, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  return {200, "text/plain; version=0.0.4; charset=utf-8", backend_.metrics(), {}};
}

Answer Api::readiness(const Request&, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  const auto reply = ask(rpc::Type::status);
  if (const auto* status = std::get_if<NodeStatus>(&reply.body)) {
    // Isolated it serves on: were it "not ready", the loss of the keepers would take every node out of
    // service.
    if (status->ready) return plain(200, status->isolated ? kReadyButIsolated : "ready\n");
    return {503, "application/json", not_ready_json(*status), {{"Retry-After", "1"}}};
  }
  const auto* error = std::get_if<Error>(&reply.body);
  return answer_to(
      Error{Errc::unavailable, "not ready: " + (error ? error->message : "the node gives no status")});
}

Answer Api::status(const Request&, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  const auto reply = ask(rpc::Type::status);
  if (const auto* status = std::get_if<NodeStatus>(&reply.body)) return json(status_json(*status));
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  return answer_to(Error{Errc::internal, "the node gives no status"});
}

Answer Api::topology(const Request&, const Target& target) {
  if (const auto none = no_parameters(target); !none) return answer_to(none.error());
  rpc::Request request;
  request.type = rpc::Type::topology;
  request.whole = true;
  const auto reply = backend_.call(std::move(request), options_.call_timeout);
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  const auto* encoded = std::get_if<rpc::TopologyReply>(&reply.body);
  if (!encoded) return answer_to(Error{Errc::internal, "the node gives no topology"});
  const auto decoded = decode_topology(encoded->encoded);
  if (!decoded) return answer_to(Error{Errc::internal, "the topology: " + decoded.error().message});
  return json(topology_json(*decoded));
}

Answer Api::layout(const Request& request, const Target& target) {
  auto command = read_layout(request, target);
  if (!command) return answer_to(command.error());
  rpc::Request asked;
  asked.type = rpc::Type::control;
  asked.control = std::make_shared<const rpc::Control>(std::move(*command));
  const auto reply = backend_.call(std::move(asked), options_.call_timeout);
  if (const auto* done = std::get_if<rpc::ControlReply>(&reply.body)) return plain(200, done->text + "\n");
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  return answer_to(Error{Errc::internal, "the node's answer was not one to this request"});
}

}  // namespace dkv::http
