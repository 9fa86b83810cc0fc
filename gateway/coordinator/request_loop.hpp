// Executes operations on the shards that own their keys, each request until its own deadline. One thread and
// one client serve all requests, so a request that waits costs only memory. The client routes and retries.
// A plain batch of local keys skips both: it goes *directly* to the router, from the thread that submits it.
#pragma once

#include <bitset>
#include <map>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/coordinator/backend.hpp"
#include "gateway/coordinator/router_link.hpp"
#include "topology/topology.hpp"

namespace dkv {

class RequestLoop {
 public:
  struct Options {
    ClientOptions client;
    RouterLink::Options router;
    /// Estimated memory of unfinished requests. Beyond it, new ones are refused. A single one always fits.
    std::size_t max_pending_bytes = SIZE_MAX;
    /// Runs on the loop's thread, the router's, or the one that submits. Must not wait or call the router.
    std::function<void(std::vector<rpc::Reply>)> on_replies;
    /// A direct read without a reply then goes to the client, which can find another primary.
    std::chrono::milliseconds direct_read_timeout{500};
  };

  /// The thread starts with the first request. Throws what RouterLink throws.
  explicit RequestLoop(Options options);
  ~RequestLoop() { stop(); }
  RequestLoop(const RequestLoop&) = delete;
  RequestLoop& operator=(const RequestLoop&) = delete;

  /// See Backend::submit_to_cluster(). Any thread.
  void submit(std::vector<ClusterRequest> requests);
  /// Tells which batches are worth sending directly. It is only a hint: the router decides. Any thread.
  void learn(const Topology& topology, NodeId self);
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
    // After a direct attempt, the request has only the operations that are left.
    std::vector<OperationResult> results{};  // of the whole batch
    std::vector<std::size_t> places{};       // in `results`, of the operations that are left
    std::size_t value_bytes = 0;             // in `results`
  };
  using PendingMap = std::multimap<std::chrono::steady_clock::time_point, Pending>;  // by deadline
  using DirectId = std::pair<std::chrono::steady_clock::time_point, std::uint64_t>;  // timeout and number

  // These require mutex_.
  bool may_go_directly(const ClusterRequest& call) const;
  DirectId add_direct(Pending pending);
  void settle_direct(Pending pending, rpc::Reply reply, std::vector<rpc::Reply>& replies);
  void expire_direct();

  void send_direct(DirectId id, rpc::Request request);
  void on_direct_reply(DirectId id, rpc::Reply reply);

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
  std::bitset<kSlotCount> local_slots_;  // whose primary is this node
  std::map<DirectId, Pending> direct_;   // that the router has not answered
  std::uint64_t last_direct_ = 0;
  /// The thread looks at direct_ by then. Later timeouts need not wake it.
  std::chrono::steady_clock::time_point next_expiry_ = std::chrono::steady_clock::time_point::max();
  bool is_stopped_ = false;
  std::atomic<std::size_t> pending_bytes_ = 0;

  // Only the thread uses these.
  PendingMap pending_;
  std::chrono::steady_clock::time_point sleep_limit_;  // a copy of next_expiry_
  std::vector<PendingMap::iterator> unstarted_;
  std::unordered_map<std::uint64_t, PendingMap::iterator> by_ticket_;
  std::unordered_map<std::uint64_t, Ticket> waits_;  // by request id
  std::vector<std::uint64_t> cancelled_waits_;
  std::vector<Ticket> to_cancel_;
  std::vector<rpc::Reply> replies_;
  std::thread thread_;
};

}  // namespace dkv
