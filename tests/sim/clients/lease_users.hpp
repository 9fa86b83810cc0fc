// A random workload of leases, locks and waits. Contenders add to a counter under a lock, services attach
// keys to their leases, and observers wait for changes of both. They pause, crash, give up and lose messages,
// and some have slow clocks.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/sim/clients/lease_client.hpp"

namespace dkv::sim {

class LeaseUsers {
 public:
  /// All crash at `until`. `is_calm`: no message of theirs is lost.
  LeaseUsers(FailoverCluster& cluster, std::uint64_t seed, TimePoint until, bool is_calm);

 private:
  bool one_in(std::uint64_t times) { return random_.below(times) == 0; }
  Duration up_to(Duration most) { return random_.between(Duration{}, most); }
  const std::string& any_of(const std::vector<std::string>& keys) { return keys[random_.below(keys.size())]; }

  void restart(std::size_t user);
  void disturb();
  void start(std::size_t user);
  LeaseClient::Then start_later(std::size_t user);
  void work(std::size_t user, std::size_t lock);
  void serve(std::size_t user);
  void observe(std::size_t user, const std::string& key);

  FailoverCluster& cluster_;
  Random random_;
  TimePoint until_;
  std::uint64_t lost_per_million_;
  Duration longest_calm_ = one_in(2) ? 1s : 5s;  // between two faults of clients
  std::vector<std::string> locks_, counters_, services_;
  std::vector<std::unique_ptr<LeaseClient>> clients_;
};

}  // namespace dkv::sim
