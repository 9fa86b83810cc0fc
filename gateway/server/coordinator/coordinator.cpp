#include "gateway/server/coordinator/coordinator.hpp"

#include <algorithm>

#include "actors/runtime/zmq_world.hpp"
#include "gateway/common/admin/errors.hpp"
#include "gateway/server/coordinator/shard_outages.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {

/// Scans that run at once. Each client has a connection to every node.
constexpr std::uint64_t kMaxClients = 16;
constexpr std::uint64_t kMinClients = 3;
/// A client may hold a largest value, and a page from each other shard.
constexpr std::uint64_t kBudgetPerClient = std::uint64_t{128} << 20;
/// libzmq counts the replies that it queues, and each may hold a largest value.
constexpr std::uint64_t kBudgetPerQueuedReply = std::uint64_t{64} << 20;
constexpr std::uint64_t kMaxQueuedReplies = 1024;

/// Requests have timed out by then.
constexpr std::chrono::seconds kHungTurn{5};

RequestLoop::Options loop_options(ZmqWorld& world, const Coordinator::Options& node) {
  const auto queued =
      std::clamp<std::uint64_t>(node.memory_budget / kBudgetPerQueuedReply, 1, kMaxQueuedReplies);
  const RouterLink::Options router{.endpoint = node.own_rpc_endpoint,
                                   .submit = [&world](CallPtr call) { world.submit(std::move(call)); },
                                   .read_values = node.budgets[MemoryUse::read_values],
                                   .max_queued_replies = static_cast<int>(queued)};
  ClientOptions client;
  client.is_among_nodes = true;
  // The only seed is this node: another cluster may be running at the address of any other.
  client.seeds.push_back(node.own_rpc_endpoint);
  client.credentials = node.credentials;  // set even if empty, so that the environment is ignored
  client.allow_open = node.allow_open;
  client.local_node = [router] { return std::make_shared<RouterLink>(router); };
  return {.client = client, .router = router};
}

RouterLink::Options with_outages(RouterLink::Options router, std::shared_ptr<ShardOutages> outages) {
  router.outages = std::move(outages);
  return router;
}

template <class Value>
Result<Value> blaming_node_key(Result<Value> result) {
  if (result) return result;
  Error error = result.error();
  blame_node_key(error.code, error.message);
  return error;
}

}  // namespace

Coordinator::Coordinator(ZmqWorld& world, const Options& options)
    : Coordinator(world, options, loop_options(world, options)) {}

Coordinator::Coordinator(ZmqWorld& world, const Options& options, const RequestLoop::Options& loop)
    : world_(world),
      options_(options),
      client_options_(loop.client),
      outages_(std::make_shared<ShardOutages>(*this)),
      scan_clients_(loop.client, with_outages(loop.router, outages_),
                    std::clamp(options.memory_budget / kBudgetPerClient, kMinClients, kMaxClients)),
      admin_clients_(loop.client, loop.router, kMaxClients),
      reads_({loop.client, loop.router, options.budgets[MemoryUse::cluster_reads]}),
      writes_({.client = loop.client,
               .router = loop.router,
               .budget = options.budgets[MemoryUse::cluster_writes],
               .explain_slow_links = [&world] { return world.explain_slow_links(); }}),
      waits_({loop.client, loop.router, options.budgets[MemoryUse::cluster_writes],
              options.budgets[MemoryUse::cluster_waits]}) {}

void Coordinator::learn(const Topology& topology, NodeId self) {
  reads_.learn(topology, self);
  writes_.learn(topology, self);
  waits_.learn(topology, self);
  outages_->learn(topology);
}

rpc::Reply Coordinator::call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope) {
  if (scope == Scope::node) {
    rpc::Reply reply = world_.call(std::move(request), timeout);
    if (auto* status = std::get_if<NodeStatus>(&reply.body)) options_.amend_status(*status);
    return reply;
  }
  DKV_ASSERT(request.type == rpc::Type::control);
  auto done = admin_clients_.hand_over(*request.control);
  if (!done) return {request.request_id, done.error()};
  return {request.request_id, rpc::ControlReply{std::move(*done)}};
}

void Coordinator::submit_to_node(CallPtr call) { world_.submit(std::move(call)); }

void Coordinator::submit_to_cluster(std::vector<ClusterRequest> requests) {
  std::vector<ClusterRequest> reads;
  std::vector<ClusterRequest> writes;
  std::vector<ClusterRequest> waits;
  for (ClusterRequest& one : requests) {
    const rpc::Request& request = one.call->request;
    auto& kind = request.wait || one.is_for_waits ? waits : rpc::has_writes(request) ? writes : reads;
    kind.reserve(requests.size());  // they are usually of one kind
    kind.push_back(std::move(one));
  }
  reads_.submit(std::move(reads));
  writes_.submit(std::move(writes));
  waits_.submit(std::move(waits));
}

Result<ScanResult> Coordinator::scan(const ScanOptions& options) {
  return blaming_node_key(scan_clients_.scan(options));
}

Result<LeasePage> Coordinator::list_leases(const LeaseListing& listing) {
  return blaming_node_key(admin_clients_.list_leases(listing));
}

Result<lease_admin::Entry> Coordinator::revoke_lease(const LeaseId& lease, bool ends_now) {
  return blaming_node_key(admin_clients_.revoke_lease(lease, ends_now));
}

bool Coordinator::has_hung_thread() { return world_.has_hung_thread(kHungTurn); }

std::string Coordinator::explain_slow_links() { return world_.explain_slow_links(); }

void Coordinator::tell_watcher(WatchCommand command) {
  std::visit([&](auto& one) { world_.tell_watcher(std::move(one)); }, command);
}

void Coordinator::begin_stop() {
  scan_clients_.stop();
  admin_clients_.stop();
}

void Coordinator::finish_stop() {
  reads_.stop();
  writes_.stop();
  waits_.stop();
}

}  // namespace dkv
