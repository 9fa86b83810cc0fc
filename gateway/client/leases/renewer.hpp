// A client's background thread. It renews the client's leases and observes the keys of its locks, over
// connections of its own, so that it does not depend on what the caller's thread does.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "gateway/client/leases/lease_state.hpp"
#include "gateway/client/options.hpp"
#include "gateway/client/routing/newest_topology.hpp"

namespace dkv::client {

class Renewer {
 public:
  /// The thread blocks all signals.
  Renewer(const ClientOptions& options, std::shared_ptr<NewestTopology> topology);

  void add(std::shared_ptr<LeaseState> lease);

 private:
  void run(const std::stop_token& stop, const ClientOptions& options);

  std::shared_ptr<NewestTopology> topology_;
  std::mutex mutex_;
  std::condition_variable_any has_work_;
  std::vector<std::shared_ptr<LeaseState>> added_;  // that the thread has not taken yet
  std::jthread thread_;
};

}  // namespace dkv::client
