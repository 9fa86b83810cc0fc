// A random workload of atomic batches and plain requests on a few hot keys. The seed also picks the mix,
// since each rule needs another one to show: mostly reads or mostly writes, few keys or more.
//
// Once the faults have ended, each client in turn runs one batch on all keys while the others go on. So a
// client that starves or a lock that stays is noticed.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class Transactors {
 public:
  Transactors(FailoverCluster& cluster, std::uint64_t seed, TimePoint faults_end);

  std::vector<std::string> keys() const { return {keys_.begin(), keys_.end()}; }
  /// Reports a violation unless every client has finished.
  void expect_progress();

 private:
  /// What any client has last seen of a key. Conditions use it, so that they often hold.
  struct Seen {
    Position version;
    std::string_view value;
  };

  std::uint64_t any_of(const std::vector<std::uint64_t>& choices) {
    return choices[random_.below(choices.size())];
  }
  bool one_in(std::uint64_t times) { return random_.below(times) == 0; }

  void act_later(std::size_t client);
  void act(std::size_t client);
  void on_done(std::size_t client, TransactionClient::CallId id);
  void follow_up(TransactionClient::CallId id);
  Batch random_batch();
  Batch batch_on_all_keys();
  Operation random_operation(bool may_get);
  Operation random_write(std::string_view key);
  Operation random_prefix(bool may_get);
  Condition random_condition(std::string_view key, bool may_be_missing);

  FailoverCluster& cluster_;
  TransactionClient& client_;
  Random random_;
  TimePoint faults_end_;
  std::uint64_t writes_in_ten_ = any_of({2, 5, 8});
  std::uint64_t plain_in_ten_ = any_of({0, 3, 7});
  Duration longest_pause_ = std::chrono::milliseconds(any_of({80, 150, 300}));
  std::vector<std::string_view> keys_;
  std::vector<TopologyPtr> topologies_;  // of each client; often out of date
  std::map<std::string_view, Seen> seen_;
  std::map<std::string_view, Position> etags_;  // by prefix
  std::int64_t numbers_ = 0;                    // values and amounts are unique
  std::size_t finished_ = 0;                    // clients whose batch on all keys was answered
};

}  // namespace dkv::sim
