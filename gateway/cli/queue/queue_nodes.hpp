// Sends the HTTP requests of a job queue to one node of the cluster, and turns to the next when that fails.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "gateway/cli/console.hpp"
#include "gateway/client/options.hpp"
#include "gateway/client/watches/watch_nodes.hpp"

namespace dkv::cli {

/// A working node answers within 5 s, even if the shard is down.
inline constexpr std::chrono::milliseconds kQueuePatience{7'000};

struct QueueRequest {
  const char* method;
  std::string target;
  std::string headers{};  // each ends with CRLF
  std::string body{};
  std::chrono::milliseconds patience = kQueuePatience;  // with a silent node
  std::chrono::milliseconds wait{};                     // for which the node may hold it, before that
  std::function<bool()> is_cancelled{};                 // asked several times a second
};

class QueueNodes {
 public:
  /// Asks the seeds for the nodes. Errors: those of Client::topology().
  static Result<QueueNodes> find(const ClientOptions& options, const std::string& queue);

  /// "/v1/ROUTE/QUEUE".
  std::string target(const std::string& route) const { return "/v1/" + route + '/' + encoded_queue_; }

  /// Asks one node, and returns a whole response with a status of 2xx. Errors: the node's; unavailable or
  /// unknown_outcome if another attempt may succeed.
  Result<client::HttpReply> attempt(const QueueRequest& request);
  /// Repeats that until the timeout. The error is unknown_outcome if an attempt may have had an effect.
  Result<client::HttpReply> send(QueueRequest request);

 private:
  QueueNodes(const ClientOptions& options, const TopologyPtr& topology, const std::string& queue);

  Result<void> choose_node(std::chrono::milliseconds patience);
  /// `is_node_alive`: it has just answered another request.
  Result<client::HttpReply> exchange(const QueueRequest& request, bool is_node_alive = false);
  Result<client::HttpReply> ask_node(const QueueRequest& request);
  Error after_failure(Error error);

  client::HttpRequester requester_;
  client::WatchNodes nodes_;
  std::string encoded_queue_;
  std::chrono::milliseconds timeout_;
  std::size_t turn_;
  std::string node_;          // empty: none is chosen
  std::size_t failures_ = 0;  // in a row
  std::optional<std::chrono::steady_clock::time_point> refused_since_;
};

/// The body of a response, which must be an object. Errors: those of `reply`; internal.
Result<Json> object_in(const Result<client::HttpReply>& reply);

}  // namespace dkv::cli
