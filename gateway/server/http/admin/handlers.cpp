#include "gateway/server/http/admin/handlers.hpp"

#include "gateway/common/json/cluster_json.hpp"
#include "gateway/server/http/admin/ask_node.hpp"
#include "gateway/server/http/admin/openapi.hpp"
#include "messages/authorizer.hpp"
#include "messages/compat.hpp"
#include "topology/codec.hpp"

namespace dkv::http {

namespace {

constexpr std::string_view kIndex = R"(distri-kv: a sharded, replicated key-value store

Dashboard: open HOST/ui/ in a browser.

Keys (percent-encoded)
  curl -X PUT --data-binary 'Ada' HOST/v1/kv/name        store a value
  curl HOST/v1/kv/name                                   read it
  curl 'HOST/v1/kv/name?read=replica'                    read from a replica, which may be stale
  curl -X DELETE HOST/v1/kv/name                         delete it
  curl -X POST 'HOST/v1/kv/visits/incr?by=1'             increment a counter
  curl -X PUT -d 'data' 'HOST/v1/kv/session?ttl=30m'     store a value that expires
  curl -X POST 'HOST/v1/kv/session/touch?ttl=30m'        set a new time to live
  curl -X PUT -H 'If-None-Match: *' ...                  write only if the key is missing
  curl -X PUT -H 'If-Match: "7-1042"' ...                write only if the record has this ETag
  curl -X POST -H 'Idempotency-Key: order-17' ...        make a write safe to retry
  curl -H 'X-Session: new' ...                           start a read-your-writes session

Short form. -L follows the redirect to the key's owner.
  curl -L 'HOST/set?key=name&value=Ada'
  curl -L 'HOST/get?key=name'
  curl -L 'HOST/delete?key=name'

Tools that take a base URL: Terraform, build caches, Nix, git
  HOST/v1/files/PREFIX/                                  the same keys, with Range, locks and Basic authentication
  HOST/v1/files/ttl=7d/PREFIX/                           keys expire unless they are used

Many keys
  curl 'HOST/v1/kv?prefix=user/&limit=100'               scan in key order; &cursor= continues
  curl 'HOST/v1/kv?prefix=user/&delimiter=/'             list direct children
  curl 'HOST/v1/kv?prefix=user/&count=true'              count keys
  curl -X DELETE 'HOST/v1/kv?prefix=user/'               delete a range (not atomic)
  curl -N 'HOST/v1/watch?prefix=user/'                   stream changes
  curl HOST/v1/batch -d '{"operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "b", "value": "c"}]}'
  curl HOST/v1/batch -d '{"atomic": true, "operations": [...]}'    a transaction: all or nothing, on any keys
  ws://HOST/v1/stream                                    a WebSocket for many small calls, for client libraries

Leases
  curl -X POST 'HOST/v1/leases?ttl=15s'                  create a lease and get its id
  curl -X PUT -d up 'HOST/v1/kv/web/a?lease=ID'          store a key that ends with the lease
  curl -X POST HOST/v1/leases/ID                         renew it; -X DELETE revokes it
  curl HOST/v1/leases                                    list all leases; /v1/leases/ID shows one
  curl -X POST HOST/v1/revoke-lease/ID                   revoke another holder's lease

Job queues
  curl -d JOB 'HOST/v1/queues/mail?delay=5m'             add a job, and get its id
  curl -i -X POST 'HOST/v1/take/mail?wait=60s&hold=30s'  take a job, with the header X-Receipt
  curl -X DELETE HOST/v1/receipts/RECEIPT                finish it
  curl -X POST 'HOST/v1/receipts/RECEIPT?hold=30s'       extend its hold; ?delay=1m gives it back
  curl HOST/v1/queues/mail                               count the jobs
  curl HOST/v1/queues/                                   list all queues; /v1/queues/shop/ lists a folder's
  curl 'HOST/v1/jobs/mail?state=held'                    list the ready, held or delayed jobs
  curl -X PUT HOST/v1/paused/mail                        pause the queue; -X DELETE resumes it
  curl HOST/v1/dead/mail                                 list those set aside; -X POST revives, -X DELETE drops them

Usage and quotas
  curl 'HOST/v1/usage?prefix=user/'                      keys and bytes per prefix
  curl -X PUT 'HOST/v1/quotas/ccache/?size=10GiB'        set a quota; &evict=true for a cache; -X DELETE removes it
  curl HOST/v1/quotas                                    list the quotas, and how full they are

Cluster
  curl HOST/v1/cluster                                   health of all nodes, and how to fix problems
  curl HOST/v1/slow                                      recent slow and large requests
  curl HOST/v1/top                                       busiest shards, clients and keys
  curl -X POST HOST/v1/failover/delhi                    make a replica the primary
  curl HOST/v1/topology                                  nodes, shards, slots
  curl -X PUT 'HOST/v1/nodes/pune?host=127.0.0.10'       add a node; -X DELETE removes it
  curl -X PUT 'HOST/v1/nodes/pune?zone=west'             set a node's zone
  curl -X PUT HOST/v1/drains/pune                        drain a node; -X DELETE ends that
  curl -X PUT 'HOST/v1/heal?after=10m'                   rebuild missing copies; -X DELETE: never
  curl -X PUT 'HOST/v1/heal/pause?for=2h'                pause that; -X DELETE resumes it
  curl -X PUT 'HOST/v1/min-in-sync?copies=2'             refuse writes that fewer copies would hold
  curl -X DELETE HOST/v1/min-in-sync                     return to the default
  curl -X PUT HOST/v1/copies/delhi/pune                  add a replica; -X DELETE removes it
  curl -X PUT 'HOST/v1/keepers?nodes=delhi,mumbai,pune'  set the keepers
  curl -X PUT 'HOST/v1/shards/pune?nodes=pune,delhi'     add a shard; -X DELETE removes it
  curl -X PUT 'HOST/v1/shards/pune?weight=2'             change a shard's weight
  curl -X POST HOST/v1/rebalance                         migrate slots; ?pause, ?resume, ?stop, ?limit=10 (MiB/s)

Users. A secure node needs https:// and -H "Authorization: Bearer $TOKEN" on every request.
  curl -X POST 'HOST/v1/users/shop?write=cart/'          add a user and get its token; -X DELETE removes it
  curl -X POST 'HOST/v1/users/shop/grant?read=item/'     add a grant; or ?role=monitor
  curl -X POST 'HOST/v1/users/shop/revoke?prefix=item/'  remove a grant
  curl -X POST HOST/v1/users/shop/rotate                 replace its token
  curl HOST/v1/users                                     list users

This node
  curl HOST/v1/status                                    replicas and their progress
  curl HOST/v1/openapi.json                              OpenAPI description
  curl HOST/readyz                                       readiness check
  curl HOST/healthz                                      liveness check
  curl HOST/metrics                                      Prometheus metrics; /metrics/queues has those of all queues
)";

constexpr std::string_view kReadyButIsolated =
    "ready, but isolated: this node cannot reach a majority of the keepers, so its topology may be stale\n";

/// A primary that refuses writes for lack of copies is ready. It serves reads, and only another node can end
/// the shortage: a rolling restart that waited for this one would never start it.
std::string ready_text(const NodeStatus& status) {
  if (status.isolated) return std::string(kReadyButIsolated);
  for (const MemberStatus& member : status.members) {
    if (compat::lacks_copies(member) || compat::state_of(member) == compat::State::read_only)
      return "ready, but " + member.problem + "\n";
  }
  return "ready\n";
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

Answer handle_health(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (context.backend.has_hung_thread())
    return answer_to(Error{Errc::unavailable, "a request thread of this node hangs"});
  return plain(200, "ok\n");
}

Answer handle_metrics(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  auto metrics = context.backend.metrics();
  if (!metrics) return answer_to(metrics.error());
  return {200, kMetricsType, std::move(*metrics), {}};
}

Answer handle_readiness(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!authorize(request.caller, UserRole::monitor)) {
    const bool is_ready = context.backend.is_ready(context.options.call_timeout);
    return is_ready ? plain(200, "ready\n") : answer_to(Error{Errc::unavailable, "not ready"});
  }
  const auto status = ask_status(context);
  if (!status) return answer_to(Error{Errc::unavailable, "not ready: " + status.error().message});
  // Isolated it serves on: were it "not ready", the loss of the keepers would take every node out of service.
  if (status->ready) return plain(200, ready_text(*status));
  return {503, "application/json", not_ready_json(*status), {{"Retry-After", "1"}}};
}

Answer handle_status(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const auto status = ask_status(context);
  return status ? json_answer(status_json(*status)) : answer_to(status.error());
}

Answer handle_topology(const Context& context, const Request& asked, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const bool is_monitor = authorize(asked.caller, UserRole::monitor).has_value();
  rpc::Request request = is_monitor ? rpc::whole_topology_request() : rpc::topology_request();
  const auto encoded = ask_node<rpc::TopologyReply>(context, std::move(request));
  if (!encoded) return answer_to(encoded.error());
  const auto decoded = decode_topology(encoded->encoded, encoded->site);
  if (!decoded)
    return answer_to(Error{Errc::internal, "cannot decode the topology: " + decoded.error().message});
  // This field describes the node that answers, so the command line's topology lacks it. It comes last,
  // because the scripts read the version from the start of the line.
  std::string json = topology_json(*decoded);
  json.insert(json.rfind('}'), R"(,"stream":true)");
  return json_answer(std::move(json));
}

}  // namespace dkv::http
