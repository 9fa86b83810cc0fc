// A simulated process that holds one lease and one lock, and waits for keys. It keeps the clients' clauses of
// the rules L3, K1 and K2, and records all that it does in the cluster's LeaseHistory.
//
// It has one call at a time, which it repeats until it is answered. A new call replaces the one before.
// Renewals go on beside the calls.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class LeaseClient {
 public:
  using Then = std::function<void()>;
  /// The slowest clock for which L3 is meant to hold.
  static constexpr double kSlowClock = 0.72;

  explicit LeaseClient(FailoverCluster& cluster, double clock_rate = 1);
  ~LeaseClient() { stop_renewing(); }
  LeaseClient(const LeaseClient&) = delete;
  LeaseClient& operator=(const LeaseClient&) = delete;

  /// A new lease in the slot of that key.
  void grant(Duration ttl, const std::string& key, Then then = {});
  void revoke(Then then = {});
  /// Several keys make an atomic batch. Without `attaches`, or without a lease, they are permanent.
  void put(const std::vector<std::string>& keys, bool attaches, Then then = {});

  /// Requires has_lease(). Afterwards has_token() tells whether it has succeeded.
  void acquire(const std::string& lock, Duration wait, Then then = {});
  /// Ends the wait of acquire().
  void give_up(Then then = {});
  /// Both require has_token(). The write is one more than what was read.
  void read_counter(const std::string& counter, Then then = {});
  void write_counter(const std::string& counter, Then then = {});
  void release(Then then = {});

  /// Waits until the key differs from what this client saw of it last.
  void observe(const std::string& key, Duration wait, Then then = {});
  /// Not if the process has ended by then, and not during a pause.
  void after(Duration time, Then then);

  bool is_idle() const { return !call_; }
  bool is_acquiring() const { return call_ && call_->acquisition != nullptr; }
  bool has_lease() const { return grant_ != nullptr; }
  bool has_token() const { return held_ != nullptr; }
  /// L3.
  bool trusts_lock() const { return has_token() && has_lease() && world_.now() < grant_->trusted_until; }

  // Faults. Destroying it is a crash.

  void pause(Duration time);
  /// Requires has_lease().
  void be_revoked() { history_.revoke_as_admin(*grant_); }
  std::uint64_t lost_per_million = 0;  ///< of requests, and of answers
  Duration answer_delay{};

 private:
  using Done = std::function<void(const std::vector<OperationResult>&)>;
  struct Call {
    rpc::Request request;
    Done done;
    std::optional<rpc::Wait> wait{};
    LeaseHistory::Put* acquisition = nullptr;
    TimePoint began{};
    std::size_t sends = 0;
  };
  using CallPtr = std::shared_ptr<Call>;

  std::string_view keep(std::string text) { return cluster_.transactions().keep(std::move(text)); }
  Operation record_put(const std::string& key, bool attaches);
  rpc::Request idempotent(std::vector<Operation> operations);
  void begin(Call call, Then then);
  void send(const CallPtr& call);
  NodeId primary_for(const rpc::Request& request);
  /// `at_node` sees the reply when it leaves the node, and `then` if and when it reaches this process.
  void ask(rpc::Request request, std::function<void(const OperationResult&)> at_node,
           std::function<void(const rpc::Reply&)> then);
  std::function<void(const OperationResult&)> record_wait(const Call& call);
  void on_reply(const CallPtr& call, std::size_t send_number, const rpc::Reply& reply);
  void renew(LeaseHistory::Grant* grant);
  void trust(TimePoint sent);
  void stop_renewing();
  Duration in_true_time(Duration time) const;

  FailoverCluster& cluster_;
  SimWorld& world_;
  LeaseHistory& history_;
  const double clock_rate_;
  const std::shared_ptr<bool> life_ = std::make_shared<bool>();  // callbacks outlive the process
  TimePoint paused_until_{};
  CallPtr call_;
  LeaseHistory::Grant* grant_ = nullptr;
  TimePoint renew_at_{};
  LeaseHistory::Put* held_ = nullptr;
  std::int64_t count_ = 0;  // as last read
  Position known_;
};

}  // namespace dkv::sim
