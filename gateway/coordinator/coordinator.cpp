#include "gateway/coordinator/coordinator.hpp"

#include <algorithm>

#include "actors/runtime/zmq_world.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

/// Batches and scans that run at once. Each client has a connection to every node.
constexpr std::uint64_t kMaxClients = 16;
constexpr std::uint64_t kMinClients = 2;
/// A client may receive a largest value from each of several shards, before it knows that they are too many.
constexpr std::uint64_t kBudgetPerClient = std::uint64_t{128} << 20;

/// The only seed is this node: another cluster may be running at the address of any other.
ClientOptions client_options(const Coordinator::Options& node) {
  ClientOptions options;
  options.is_among_nodes = true;
  options.seeds.push_back(node.own_rpc_endpoint);
  options.credentials = node.credentials;  // set even if empty, so that the environment is ignored
  options.allow_open = node.allow_open;
  return options;
}

/// A node that refuses this node's key says nothing about the caller's token.
void blame_node_key(Errc& code, std::string& message) {
  if (code != Errc::unauthenticated) return;
  code = Errc::unavailable;
  message = "this node cannot log in to another node: " + message;
}

void blame_node_key(rpc::Reply& reply) {
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (OperationResult& result : *results) blame_node_key(result.code, result.message);
  }
}

}  // namespace

Coordinator::Coordinator(ZmqWorld& world, Options options)
    : world_(world),
      options_(std::move(options)),
      clients_(client_options(options_),
               std::clamp(options_.memory_budget / kBudgetPerClient, kMinClients, kMaxClients),
               kMaxReplyValueBytes),
      forwarder_(client_options(options_), [this](std::vector<rpc::Reply> replies) {
        for (rpc::Reply& reply : replies) blame_node_key(reply);
        options_.on_replies(std::move(replies));
      }) {}

ClientOptions Coordinator::node_client_options() const { return client_options(options_); }

std::vector<rpc::Reply> Coordinator::send(std::vector<rpc::Request> requests, const Delivery& delivery) {
  const bool is_local = delivery.scope == Scope::node;
  std::vector<rpc::Reply> replies;
  if (delivery.wait) {
    replies.reserve(requests.size());
    for (rpc::Request& request : requests)
      replies.push_back(is_local ? call_node(std::move(request), *delivery.wait) : call_cluster(request));
  } else if (is_local) {
    world_.submit(std::move(requests));
  } else {
    forwarder_.pass_on(std::move(requests));
  }
  return replies;
}

Result<ScanResult> Coordinator::scan(const ScanOptions& options) {
  auto page = clients_.scan(options);
  if (page) return page;
  Error error = page.error();
  blame_node_key(error.code, error.message);
  return error;
}

void Coordinator::tell_watcher(WatchCommand command) {
  std::visit([&](auto& one) { world_.tell_watcher(std::move(one)); }, command);
}

rpc::Reply Coordinator::call_node(rpc::Request request, std::chrono::milliseconds timeout) {
  rpc::Reply reply = world_.call(std::move(request), timeout);
  if (auto* status = std::get_if<NodeStatus>(&reply.body)) options_.amend_status(*status);
  return reply;
}

rpc::Reply Coordinator::call_cluster(const rpc::Request& request) {
  if (request.type == rpc::Type::control) {
    auto done = clients_.hand_over(*request.control);
    if (!done) return {request.request_id, done.error()};
    return {request.request_id, rpc::ControlReply{std::move(*done)}};
  }
  const auto session = request.session ? std::make_shared<Session>(*request.session) : nullptr;
  rpc::Reply reply{request.request_id, clients_.execute(request, session), session};
  blame_node_key(reply);
  return reply;
}

}  // namespace dkv
