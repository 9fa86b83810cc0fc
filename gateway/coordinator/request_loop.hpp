// Executes operations on the shards that own their keys, each request until its own deadline. One thread and
// one client serve all requests, so a request that waits costs only memory. The client routes and retries.
#pragma once

#include <map>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/coordinator/backend.hpp"
#include "gateway/coordinator/router_link.hpp"

namespace dkv {

class RequestLoop {
 public:
  struct Options {
    ClientOptions client;
    RouterLink::Options router;
    /// Estimated memory of unfinished requests. Beyond it, new ones are refused. A single one always fits.
    std::size_t max_pending_bytes = SIZE_MAX;
    /// Runs on the loop's thread, or on the one that submits. Must not wait.
    std::function<void(std::vector<rpc::Reply>)> on_replies;
  };

  /// The thread starts with the first request. Throws what RouterLink throws.
  explicit RequestLoop(Options options);
  ~RequestLoop() { stop(); }
  RequestLoop(const RequestLoop&) = delete;
  RequestLoop& operator=(const RequestLoop&) = delete;

  /// See Backend::submit_to_cluster(). Any thread.
  void submit(std::vector<ClusterRequest> requests);
  /// See Backend::cancel_waits(). Any thread.
  void cancel(const std::vector<std::uint64_t>& request_ids);
  /// Ends unfinished requests as timed out, and refuses later ones. Idempotent.
  void stop();

 private:
  struct Pending {
    ClusterRequest call;
    std::size_t bytes = 0;
    std::shared_ptr<Session> session{};
    Ticket ticket{};
  };
  using PendingMap = std::multimap<std::chrono::steady_clock::time_point, Pending>;  // by deadline

  void run();
  void fail_all();
  bool take_incoming();
  void turn(Client& client);
  void start(Client& client, PendingMap::iterator pending);
  void finish(PendingMap::iterator pending, rpc::Reply reply);
  void deliver();

  Options options_;
  RouterLink router_;

  std::mutex mutex_;
  std::vector<Pending> incoming_;
  std::vector<std::uint64_t> incoming_cancels_;
  bool is_stopped_ = false;
  std::atomic<std::size_t> pending_bytes_ = 0;

  // Only the thread uses these.
  PendingMap pending_;
  std::vector<PendingMap::iterator> unstarted_;
  std::unordered_map<std::uint64_t, PendingMap::iterator> by_ticket_;
  std::unordered_map<std::uint64_t, Ticket> waits_;  // by request id
  std::vector<std::uint64_t> cancelled_waits_;
  std::vector<Ticket> to_cancel_;
  std::vector<rpc::Reply> replies_;
  std::thread thread_;
};

}  // namespace dkv
