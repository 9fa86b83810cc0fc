#include "gateway/http/admin/handlers.hpp"

#include "gateway/http/admin/layout.hpp"
#include "gateway/http/admin/openapi.hpp"
#include "gateway/http/json.hpp"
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

constexpr std::string_view kReadyButIsolated =
    "ready, but isolated: this node reaches no majority of the keepers, and does not hear of changes\n";

rpc::Reply ask_node(const Context& context, rpc::Type type) {
  rpc::Request request;
  request.type = type;
  return send_and_wait(context.backend, std::move(request), context.options.call_timeout);
}

}  // namespace

Answer handle_index(const Context&, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  return plain(200, kIndex);
}

Answer handle_openapi(const Context&, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  return json_answer(std::string(kOpenApi));
}

Answer handle_health(const Context&, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  return plain(200, "ok\n");
}

Answer handle_metrics(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  return {200, "text/plain; version=0.0.4; charset=utf-8", context.backend.metrics(), {}};
}

Answer handle_readiness(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const auto reply = ask_node(context, rpc::Type::status);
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

Answer handle_status(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const auto reply = ask_node(context, rpc::Type::status);
  if (const auto* status = std::get_if<NodeStatus>(&reply.body)) return json_answer(status_json(*status));
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  return answer_to(Error{Errc::internal, "the node gives no status"});
}

Answer handle_topology(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  rpc::Request request;
  request.type = rpc::Type::topology;
  request.whole = true;
  const auto reply = send_and_wait(context.backend, std::move(request), context.options.call_timeout);
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  const auto* encoded = std::get_if<rpc::TopologyReply>(&reply.body);
  if (!encoded) return answer_to(Error{Errc::internal, "the node gives no topology"});
  const auto decoded = decode_topology(encoded->encoded);
  if (!decoded) return answer_to(Error{Errc::internal, "the topology: " + decoded.error().message});
  return json_answer(topology_json(*decoded));
}

Answer handle_layout(const Context& context, const Request& request, const Target& target) {
  auto command = read_layout(request, target);
  if (!command) return answer_to(command.error());
  rpc::Request asked;
  asked.type = rpc::Type::control;
  asked.control = std::make_shared<const rpc::Control>(std::move(*command));
  const auto reply = send_and_wait(context.backend, std::move(asked), context.options.call_timeout);
  if (const auto* done = std::get_if<rpc::ControlReply>(&reply.body)) return plain(200, done->text + "\n");
  if (const auto* error = std::get_if<Error>(&reply.body)) return answer_to(*error);
  return answer_to(Error{Errc::internal, "the node's answer was not one to this request"});
}

}  // namespace dkv::http
