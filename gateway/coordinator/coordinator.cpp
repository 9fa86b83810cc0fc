#include "gateway/coordinator/coordinator.hpp"

#include <algorithm>
#include <future>

#include "actors/runtime/zmq_world.hpp"
#include "gateway/coordinator/errors.hpp"
#include "messages/no_reply.hpp"

namespace dkv {

namespace {

/// Scans that run at once. Each client has a connection to every node.
constexpr std::uint64_t kMaxClients = 16;
constexpr std::uint64_t kMinClients = 2;
/// A client may receive a largest value from each of several shards, before it knows that they are too many.
constexpr std::uint64_t kBudgetPerClient = std::uint64_t{128} << 20;
/// libzmq counts the replies that it queues, and each may hold a largest value.
constexpr std::uint64_t kBudgetPerQueuedReply = std::uint64_t{64} << 20;
constexpr std::uint64_t kMaxQueuedReplies = 1024;

/// The only seed is this node: another cluster may be running at the address of any other.
ClientOptions client_options(const Coordinator::Options& node) {
  ClientOptions options;
  options.is_among_nodes = true;
  options.seeds.push_back(node.own_rpc_endpoint);
  options.credentials = node.credentials;  // set even if empty, so that the environment is ignored
  options.allow_open = node.allow_open;
  return options;
}

RequestLoop::Options loop_options(ZmqWorld& world, const Coordinator::Options& node) {
  const auto submit = [&world](std::vector<rpc::Request> requests, std::function<void(rpc::Reply)> on_reply) {
    world.submit_in_order(std::move(requests), std::move(on_reply));
  };
  const auto queued =
      std::clamp<std::uint64_t>(node.memory_budget / kBudgetPerQueuedReply, 1, kMaxQueuedReplies);
  return {.client = client_options(node),
          .router = {.endpoint = node.own_rpc_endpoint,
                     .submit = submit,
                     .max_read_bytes = std::max<std::uint64_t>(node.memory_budget / 16, kMaxReplyValueBytes),
                     .max_queued_replies = static_cast<int>(queued)},
          .max_pending_bytes = node.memory_budget / 8,
          .on_replies = node.on_replies};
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
      clients_(client_options(options),
               std::clamp(options.memory_budget / kBudgetPerClient, kMinClients, kMaxClients)),
      reads_(loop),
      writes_(loop),
      waits_(loop) {}

void Coordinator::learn(const Topology& topology, NodeId self) {
  reads_.learn(topology, self);
  writes_.learn(topology, self);
}

ClientOptions Coordinator::node_client_options() const { return client_options(options_); }

rpc::Reply Coordinator::call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope) {
  if (scope == Scope::node) {
    rpc::Reply reply = world_.call(std::move(request), timeout);
    if (auto* status = std::get_if<NodeStatus>(&reply.body)) options_.amend_status(*status);
    return reply;
  }
  if (request.type == rpc::Type::control) {
    auto done = clients_.hand_over(*request.control);
    if (!done) return {request.request_id, done.error()};
    return {request.request_id, rpc::ControlReply{std::move(*done)}};
  }
  auto promise = std::make_shared<std::promise<rpc::Reply>>();
  std::future<rpc::Reply> future = promise->get_future();
  std::vector<ClusterRequest> requests;
  requests.push_back({std::move(request), std::chrono::steady_clock::now() + timeout, nullptr,
                      [kept = std::move(promise)](rpc::Reply reply) { kept->set_value(std::move(reply)); }});
  submit_to_cluster(std::move(requests));
  return future.get();
}

void Coordinator::submit_to_node(std::vector<rpc::Request> requests) { world_.submit(std::move(requests)); }

void Coordinator::submit_to_cluster(std::vector<ClusterRequest> requests) {
  std::vector<ClusterRequest> reads;
  std::vector<ClusterRequest> writes;
  std::vector<ClusterRequest> waits;
  for (ClusterRequest& one : requests) {
    auto& kind = one.request.wait || one.is_for_waits ? waits : rpc::has_writes(one.request) ? writes : reads;
    kind.reserve(requests.size());  // they are usually of one kind
    kind.push_back(std::move(one));
  }
  reads_.submit(std::move(reads));
  writes_.submit(std::move(writes));
  waits_.submit(std::move(waits));
}

Result<ScanResult> Coordinator::scan(const ScanOptions& options) {
  return blaming_node_key(clients_.scan(options));
}

Result<LeasePage> Coordinator::list_leases(const LeaseListing& listing) {
  return blaming_node_key(clients_.list_leases(listing));
}

Result<lease_admin::Entry> Coordinator::revoke_lease(const LeaseId& lease, bool ends_now) {
  return blaming_node_key(clients_.revoke_lease(lease, ends_now));
}

void Coordinator::tell_watcher(WatchCommand command) {
  std::visit([&](auto& one) { world_.tell_watcher(std::move(one)); }, command);
}

void Coordinator::finish_stop() {
  reads_.stop();
  writes_.stop();
  waits_.stop();
}

}  // namespace dkv
