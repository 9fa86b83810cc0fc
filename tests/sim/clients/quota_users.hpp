// An operator who sets quotas, clients who write under them, and the truth to compare the nodes' counts with.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class QuotaUsers {
 public:
  /// The prefix to use beside other clients.
  static constexpr std::string_view kKeys = "quota/";

  struct Write {
    std::string key;
    std::size_t bytes = 0;  // of key and value
    Duration ttl{};         // zero: none
    OpCode code = OpCode::put;
    bool uses_reserve = false;
    LeaseId lease{};
  };
  using Batch = std::vector<Write>;  // atomic if it has several
  /// The records under a prefix that the serving primaries own.
  struct Truth {
    std::uint64_t bytes = 0;
    std::map<std::string, std::uint64_t> expiries;  // of each key
    std::map<std::string, std::uint64_t> sizes;     // likewise
  };

  /// Starts the cluster. A key whose name contains "keep" must never expire.
  explicit QuotaUsers(FailoverCluster& cluster);
  ~QuotaUsers();
  QuotaUsers(const QuotaUsers&) = delete;
  QuotaUsers& operator=(const QuotaUsers&) = delete;

  /// Returns once every shard has a primary and all replicas are in sync.
  void settle();
  /// Returns once a node knows the quota.
  void set(const Quota& quota);
  /// Reports between nodes take so much longer.
  void delay_reports(Duration delay);

  /// Sends one request, and waits for its answer. With `number`, it is idempotent.
  OperationResult run(const Batch& batch, std::uint64_t number = 0);
  /// The same, and another code is a violation.
  OperationResult expect(Errc code, const Batch& batch, std::uint64_t number = 0);
  /// Each writer sends the next batch when it has an answer or gives up, and `pause` has passed.
  void start_writers(std::size_t writers, Duration pause, const std::function<Batch()>& next);
  /// Also waits for their last answers.
  void stop_writers();
  /// How many answers with this code the writers have had.
  std::uint64_t answers(Errc code) { return answers_[code]; }
  /// A violation if the writers have had any other.
  void expect_only(const std::set<Errc>& codes);

  std::vector<QuotaStatus> status_at(NodeId node);
  Truth truth(const std::string& prefix);
  /// From now on it is a violation if the prefix holds more.
  void keep_below(const std::string& prefix, std::uint64_t bytes);
  void expect_between(const std::string& prefix, std::uint64_t least, std::uint64_t most);
  /// Waits until every node reports the truth for every quota.
  void expect_exact_counts();

 private:
  using Done = std::function<void(const OperationResult&)>;

  void send(const Batch& batch, std::uint64_t number, const Done& done);
  void write_next(Duration pause, const std::function<Batch()>& next);
  /// Empty if there is none.
  std::string wrong_count();

  FailoverCluster& cluster_;
  SimWorld& world_;
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);  // the world outlives this object
  bool has_writers_ = false;
  std::size_t busy_writers_ = 0;
  std::map<Errc, std::uint64_t> answers_;
  std::map<Errc, std::string> messages_;  // the last of each code
};

}  // namespace dkv::sim
