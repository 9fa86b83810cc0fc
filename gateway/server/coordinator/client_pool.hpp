// Clients of the node's own cluster, for scans or an admin's requests, which block their callers. As many as
// are used at the same time, up to a limit. Who finds none free waits. The HTTP server runs no more
// scans than there are clients, so few do.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/common/admin/lease_operator.hpp"
#include "gateway/server/coordinator/router_link.hpp"

namespace dkv {

class ClientPool {
 public:
  /// Each client reaches its own node through `router`.
  ClientPool(ClientOptions options, RouterLink::Options router, std::size_t most)
      : options_(std::move(options)), router_(std::move(router)), most_(most) {}

  std::size_t max_clients() const { return most_; }
  /// Errors: also overloaded when no client becomes free within the deadline. From any thread, many at once.
  Result<ScanResult> scan(const ScanOptions& options);
  /// Sends a handover to the primary of its shard. Errors: those of Client::control(); overloaded.
  Result<std::string> hand_over(const rpc::Control& command);
  /// Errors of both: those of LeaseOperator; overloaded.
  Result<LeasePage> list_leases(const LeaseListing& listing);
  Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now);
  /// Nobody waits for a client any more.
  void stop();

 private:
  struct Linked {
    std::shared_ptr<RouterLink> link;
    Client client;
  };

  /// The Result that `call` returns for a client, or overloaded when none became free.
  template <class Call>
  auto with_client(const Call& call, std::uint64_t sender = 0) -> decltype(call(std::declval<Client&>()));
  std::optional<Linked> take();
  void give_back(std::optional<Linked> client);

  const ClientOptions options_;
  const RouterLink::Options router_;
  const std::size_t most_;
  std::mutex mutex_;
  std::condition_variable freed_;
  std::vector<Linked> free_;
  std::size_t made_ = 0;
  bool stopped_ = false;
};

}  // namespace dkv
