// Clients of the node's own cluster, for scans and handovers, which block their callers. As many as
// are used at the same time, up to a limit. Who finds none free waits, but only a few do for long: the
// others' threads are wanted.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/coordinator/lease_operator.hpp"

namespace dkv {

class ClientPool {
 public:
  ClientPool(ClientOptions options, std::size_t most) : options_(std::move(options)), most_(most) {}

  /// Errors: also overloaded when no client becomes free within the deadline, or soon where many wait for one
  /// already. From any thread, many at once.
  Result<ScanResult> scan(const ScanOptions& options);
  /// Sends a handover to the primary of its shard. Errors: those of Client::control(); overloaded.
  Result<std::string> hand_over(const rpc::Control& command);
  /// Errors of both: those of LeaseOperator; overloaded.
  Result<LeasePage> list_leases(const LeaseListing& listing);
  Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now);
  /// Nobody waits for a client any more.
  void stop();

 private:
  using Clock = std::chrono::steady_clock;

  /// The Result that `call` returns for a client, or overloaded when none became free.
  template <class Call>
  auto with_client(const Call& call) -> decltype(call(std::declval<Client&>()));
  std::optional<Client> take();
  void give_back(std::optional<Client> client);

  const ClientOptions options_;
  const std::size_t most_;
  std::mutex mutex_;
  std::condition_variable freed_;
  std::vector<Client> free_;
  std::size_t made_ = 0;
  std::size_t waiting_ = 0;
  Clock::time_point moved_on_;  // a client was made or given back
  bool stopped_ = false;
};

}  // namespace dkv
