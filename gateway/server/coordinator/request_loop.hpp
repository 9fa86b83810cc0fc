// Executes operations on the shards that own their keys, each request until its own deadline. One thread and
// one client serve all requests, so a request that waits costs only memory. The client routes and retries.
// A plain batch of local keys goes to the router first, from the thread that submits it, as a single key
// does. The client gets it only if its reply asks for a retry.
// Senders take turns to start requests. One that is abandoned does not start, and is not retried.
#pragma once

#include <array>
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
#include "gateway/server/coordinator/backend.hpp"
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
    bool was_tried = false;             // call->reply has the router's results
    std::shared_ptr<Session> session{};
    Ticket ticket{};
    Windows::Work work{};
  };
  using PendingMap = std::multimap<std::chrono::steady_clock::time_point, Pending>;  // by deadline

  bool reserve(Pending& pending);
  bool is_plain_and_local(const rpc::Request& request, std::size_t payload) const;
  static std::size_t window_cost_of(const Pending& pending);
  void send_to_router(Pending pending);
  void on_router_reply(Pending pending);
  void add_incoming(Pending pending);

  void run();
  void fail_all();
  bool take_incoming();
  void admit(Pending pending);
  void admit_queued();
  void cancel_abandoned(client::Dispatcher& client);
  void expire(client::Dispatcher& client, PendingMap::iterator pending);
  void start_all(client::Dispatcher& client);
  void turn(client::Dispatcher& client);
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
  // Every request thread submits, so a local batch reads these without the mutex.
  std::atomic<bool> is_stopped_ = false;                       // changes under the mutex
  std::array<std::atomic<bool>, kSlotCount> is_local_slot_{};  // its primary is this node
  std::atomic<bool> is_all_local_ = false;
  std::atomic<bool> has_quotas_ = false;

  // Only the thread uses these.
  ActiveSenders senders_;
  Windows windows_{senders_, kWindowCost};
  FairQueue<Pending> queued_;  // their senders have enough in flight
  std::chrono::steady_clock::time_point next_sweep_;
  PendingMap pending_;
  std::vector<PendingMap::iterator> unstarted_;
  std::unordered_map<std::uint64_t, PendingMap::iterator> by_ticket_;
  std::unordered_map<std::uint64_t, Ticket> waits_;  // by request id
  std::vector<std::uint64_t> cancelled_waits_;
  std::optional<rpc::TopologyReply> new_topology_;
  std::vector<Ticket> to_cancel_;
  std::thread thread_;
};

}  // namespace dkv
