// Executes operations on the shards that own their keys, each request until its own deadline. One thread and
// one client serve all requests, so a request that waits costs only memory. The client routes and retries.
// If DirectAttempts allows it, the router gets a request first, and the client may adopt that attempt.
// Senders take turns to start requests. One that is abandoned does not start, and is not retried.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "actors/flow/fair_queue.hpp"
#include "actors/flow/price.hpp"
#include "actors/flow/revocable_budget.hpp"
#include "actors/flow/sender_windows.hpp"
#include "gateway/client/options.hpp"
#include "gateway/server/coordinator/forwarding.hpp"
#include "gateway/server/coordinator/router_link.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace client {
class Dispatcher;
}

/// It must outlive the calls that the router has.
class RequestLoop {
 public:
  struct Options {
    ClientOptions client;
    RouterLink::Options router;
    /// Estimated memory of unfinished requests. Beyond it, the largest holder gives way, or new ones are
    /// refused. A single one always fits.
    BudgetPtr budget = make_budget();
    /// The same for requests that have time left to wait. Nothing else may draw on it.
    BudgetPtr wait_budget = make_budget();
    /// Optional. Its text is appended to the error of a write with an unknown outcome.
    std::function<std::string()> explain_slow_links{};
  };

  /// The thread starts with the first request that needs it. Throws what RouterLink throws.
  explicit RequestLoop(Options options);
  ~RequestLoop() { stop(); }
  RequestLoop(const RequestLoop&) = delete;
  RequestLoop& operator=(const RequestLoop&) = delete;

  /// See Backend::submit_to_cluster(). Any thread.
  void submit(std::vector<ClusterRequest> requests);
  /// Tells which keys are local, and where the others are. It is only a hint: the routers decide. Any thread.
  void learn(const Topology& topology, NodeId self);
  /// See Backend::cancel_waits(). Any thread.
  void cancel(const std::vector<std::uint64_t>& request_ids);
  /// Ends the client's unfinished requests as timed out, and refuses later ones. Idempotent.
  void stop();

 private:
  using Windows = SenderWindows<std::chrono::steady_clock::time_point>;
  /// In units of a small request. Other nodes see all that this node forwards as one sender's.
  static constexpr std::size_t kWindowCost = 256;

  struct Pending : ClusterRequest {
    Price price{};
    Reservation memory{};
    RevocableBudget::ClaimPtr claim{};  // of a wait, in place of `memory`
    std::uint64_t attempt = 0;          // the number of its direct attempt, if it is to be adopted
    std::shared_ptr<Session> session{};
    Ticket ticket{};
    Windows::Work work{};
  };
  using PendingMap = std::multimap<std::chrono::steady_clock::time_point, Pending>;  // by deadline
  /// A request whose direct attempt is at the router.
  struct Watched {
    Pending pending;
    std::chrono::steady_clock::time_point late_at;
  };
  struct DirectReply {
    std::uint64_t attempt = 0;
    rpc::Reply reply;
    std::shared_ptr<ReadCharge> read_charge;  // it lasts until the values are reserved
  };

  bool reserve(Pending& pending);
  static std::size_t window_cost_of(const Pending& pending);
  void send_plain(Pending pending);
  void send_watched(Pending pending);
  void send_to_router(CallPtr call) const;
  void on_watched_reply(DirectReply direct);
  void on_direct_reply(Pending pending, DirectReply direct);
  void wake_thread();
  void add_incoming(Pending pending);

  void run();
  void fail_all();
  bool take_incoming();
  void take_late(std::vector<Pending>& incoming, bool takes_all);
  void admit(Pending pending);
  void admit_queued();
  void cancel_abandoned(client::Dispatcher& client);
  void expire(client::Dispatcher& client, PendingMap::iterator pending);
  void adopt_all(client::Dispatcher& client);
  void start_all(client::Dispatcher& client);
  void turn(client::Dispatcher& client);
  CallOptions options_for(Pending& entry);
  void start(client::Dispatcher& client, PendingMap::iterator pending);
  void send_apart(client::Dispatcher& client, SenderId sender, const std::function<void()>& send);
  void finish(PendingMap::iterator pending, rpc::Reply reply);

  Options options_;
  const std::shared_ptr<RouterLink> router_;
  RevocableBudget wait_budget_{options_.wait_budget};

  std::mutex mutex_;
  std::vector<Pending> incoming_;
  std::vector<std::uint64_t> incoming_cancels_;
  std::optional<rpc::TopologyReply> incoming_topology_;
  std::vector<DirectReply> incoming_replies_;  // for the client
  std::map<std::uint64_t, Watched> watched_;   // by attempt, so the first is the oldest
  std::uint64_t last_attempt_ = 0;
  std::optional<std::chrono::steady_clock::time_point> watch_at_;  // none of them is late before this
  // Every request thread submits, so a local batch reads these without the mutex.
  std::atomic<bool> is_stopped_ = false;  // changes under the mutex
  DirectAttempts direct_;
  std::atomic<bool> has_quotas_ = false;

  // Only the thread uses these.
  ActiveSenders senders_;
  Windows windows_{senders_, kWindowCost};
  FairQueue<Pending> queued_;  // their senders have enough in flight
  std::chrono::steady_clock::time_point next_sweep_;
  PendingMap pending_;
  std::vector<PendingMap::iterator> unstarted_;
  std::vector<PendingMap::iterator> unadopted_;
  std::unordered_map<std::uint64_t, std::uint64_t> adopted_;  // the client's request id, by attempt
  std::vector<DirectReply> direct_replies_;
  std::optional<std::chrono::steady_clock::time_point> next_watch_;  // a copy of watch_at_
  std::unordered_map<std::uint64_t, PendingMap::iterator> by_ticket_;
  std::unordered_map<std::uint64_t, Ticket> waits_;  // by request id
  std::vector<std::uint64_t> cancelled_waits_;
  std::optional<rpc::TopologyReply> new_topology_;
  std::vector<Ticket> to_cancel_;
  std::thread thread_;
};

}  // namespace dkv
