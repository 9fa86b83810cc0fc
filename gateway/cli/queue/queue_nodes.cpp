#include "gateway/cli/queue/queue_nodes.hpp"

#include <algorithm>
#include <utility>

#include "gateway/cli/wait.hpp"
#include "gateway/client/client.hpp"
#include "gateway/client/connections/login_grace.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

using QueueClock = std::chrono::steady_clock;

/// A node has this long to show that it runs, and as much again for each failure before it.
constexpr std::chrono::milliseconds kQueueProbePatience{500};
constexpr std::chrono::milliseconds kQueueCancelInterval{100};
constexpr std::chrono::milliseconds kQueueResendPause{50};
constexpr std::size_t kMaxQueueReplyBytes = std::size_t{128} << 20;

/// A node that dies as it answers must not hand out half a job.
bool is_whole_reply(const client::HttpReply& reply) {
  return reply.status != 0 && (reply.status == 204 || reply.has_ended() ||
                               reply.header("Content-Length") == std::to_string(reply.body.size()));
}

Error error_in_reply(const client::HttpReply& reply, const std::string& node) {
  Json body = Json::parse(reply.body, nullptr, false);
  if (body.contains("error") && body["error"].contains("message") && body["error"]["message"].is_string()) {
    Json& error = body["error"];
    if (error["code"] == "https_required") return {Errc::unauthenticated, {}};
    if (error["code"] == "unknown_path")
      return {Errc::bad_request, node + " does not serve this request; a proxy may have changed its path"};
    if (error["code"] == "job_held" || error["code"] == "job_dead")
      return {Errc::condition_failed, error["message"].get<std::string>()};
    for (auto number = static_cast<int>(kLastErrc); number > 0; --number) {
      const auto code = static_cast<Errc>(number);
      if (error["code"] == std::string(name_of(code))) return {code, error["message"].get<std::string>()};
    }
  }
  return {Errc::unavailable, node + " returned status " + std::to_string(reply.status)};
}

bool is_worth_resending(Errc code) {
  return code == Errc::unavailable || code == Errc::unknown_outcome || code == Errc::overloaded;
}

std::vector<std::string> http_endpoints_of(const Topology& topology) {
  std::vector<std::string> endpoints;
  endpoints.reserve(topology.nodes.size());
  for (const NodeInfo& node : topology.nodes) endpoints.push_back(node.http);
  return endpoints;
}

}  // namespace

Result<QueueNodes> QueueNodes::find(const ClientOptions& options, const std::string& queue) {
  DKV_TRY(const TopologyPtr topology, Client(options).topology());
  return QueueNodes(options, topology, queue);
}

/// All commands on a queue begin at the same node, so that one clock orders the jobs of a script.
QueueNodes::QueueNodes(const ClientOptions& options, const TopologyPtr& topology, const std::string& queue)
    : requester_(client::CredentialsSource(options.credentials, options.allow_open)),
      nodes_(http_endpoints_of(*topology), topology),
      encoded_queue_(client::percent_encoded(queue)),
      timeout_(options.deadline),
      turn_(std::hash<std::string>()(queue) % topology->nodes.size()) {}

/// A read finds out whether the node is frozen or of another cluster, and which nodes have joined.
Result<void> QueueNodes::choose_node(std::chrono::milliseconds patience) {
  node_ = nodes_.endpoints()[turn_++ % nodes_.endpoints().size()];
  requester_.reload_credentials();
  patience = std::min(patience, kQueueProbePatience * static_cast<std::int64_t>(failures_ + 1));
  DKV_TRY(const auto reply, exchange({.method = "GET", .target = "/v1/topology", .patience = patience}));
  return reply.status == 200 ? nodes_.learn(node_, reply.body) : Result<void>();
}

Result<client::HttpReply> QueueNodes::exchange(const QueueRequest& request, bool is_node_alive) {
  const auto soon = [&] { return QueueClock::now() + request.patience; };
  auto until = soon() + request.wait;
  DKV_TRY(const auto connection,
          requester_.send(node_, request.target, request.headers, soon(), request.method, request.body));
  client::HttpReply reply;
  for (bool goes_on = true; goes_on && reply.body.size() < kMaxQueueReplyBytes;) {
    if (connection->wait(std::min(until, QueueClock::now() + kQueueCancelInterval))) {
      goes_on = client::receive_reply(*connection, reply);
      if (is_whole_reply(reply)) return reply;
      if (reply.status != 0) until = soon();
    } else {
      goes_on = QueueClock::now() < until && !(request.is_cancelled && request.is_cancelled());
    }
  }
  const bool is_read = std::string_view(request.method) == "GET";
  const bool is_waiting = is_node_alive && request.wait.count() == 0 && QueueClock::now() >= until;
  return Error{is_read ? Errc::unavailable : Errc::unknown_outcome,
               is_waiting
                   ? "a shard seems to be unavailable, although " + node_ + " runs; run distrikv status"
                   : node_ + " does not answer"};
}

Result<client::HttpReply> QueueNodes::ask_node(const QueueRequest& request) {
  const bool needs_node = node_.empty();
  if (needs_node) {
    if (const auto chosen = choose_node(request.patience); !chosen) return chosen.error();
  }
  DKV_TRY(auto reply, exchange(request, needs_node));
  if (reply.status != 401 && reply.status != 403) refused_since_.reset();
  if (reply.status / 100 == 2) return reply;
  const Error error = error_in_reply(reply, node_);
  return error.code == Errc::unauthenticated ? requester_.login_error(node_, "a job queue") : error;
}

/// Decides whether another node may still succeed.
Error QueueNodes::after_failure(Error error) {
  if (error.code == Errc::unauthenticated || error.code == Errc::forbidden) {
    if (!refused_since_) refused_since_ = QueueClock::now();
    if (QueueClock::now() < *refused_since_ + client::LoginGrace::kLength) error.code = Errc::unavailable;
  }
  if (!is_worth_resending(error.code)) return error;
  node_.clear();
  ++failures_;
  return error;
}

Result<client::HttpReply> QueueNodes::attempt(const QueueRequest& request) {
  auto reply = ask_node(request);
  if (!reply) return after_failure(reply.error());
  failures_ = 0;
  return reply;
}

Result<client::HttpReply> QueueNodes::send(QueueRequest request) {
  const auto until = QueueClock::now() + timeout_;
  const auto patience = request.patience;
  bool is_uncertain = false;
  for (const Wait wait("the queue", timeout_);;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - QueueClock::now());
    request.patience = std::min(patience, std::max(left, kQueueProbePatience));
    auto reply = attempt(request);
    if (reply) return reply;
    const Error& error = reply.error();
    is_uncertain = is_uncertain || error.code == Errc::unknown_outcome;
    if (is_worth_resending(error.code) && wait.try_pause(kQueueResendPause)) continue;
    if (!is_uncertain) return reply;
    return Error{Errc::unknown_outcome, "the request may have succeeded; its last attempt: " + error.message};
  }
}

Result<Json> object_in(const Result<client::HttpReply>& reply) {
  if (!reply) return reply.error();
  Json body = Json::parse(reply->body, nullptr, false);
  if (!body.is_object()) return Error{Errc::internal, "a node's response is not a JSON object"};
  return body;
}

}  // namespace dkv::cli
