// Lists and revokes the leases of a whole cluster, for the HTTP API and the command line. It needs an admin's
// client. Each call blocks, and follows failovers and migrations for a few seconds.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "messages/admin/lease_admin.hpp"
#include "topology/topology.hpp"

namespace dkv {

class Client;

inline constexpr std::size_t kDefaultLeasePage = 100;

struct LeaseListing {
  LeaseId after{};
  std::size_t limit = kDefaultLeasePage;  // from 1 to lease_admin::kMaxLeases
  LeaseId only{};                         // if set, just this lease, with more of its keys
};

struct ListedLease : lease_admin::Entry {
  std::string shard;
  std::string owner_name;  // empty: it was created without credentials
};

/// It is no snapshot, but paging misses no lease that lives all the time.
struct LeasePage {
  std::vector<ListedLease> leases;  // in the order of their ids
  LeaseId next{};                   // if set, the `after` of the next page
  /// These shards have not answered, so their leases and keys are missing.
  std::vector<std::string> unavailable_shards;
};

class LeaseOperator {
 public:
  /// A call starts no retry after `limit`. Without one, it retries for as long as a failover takes.
  explicit LeaseOperator(Client& client, std::optional<std::chrono::milliseconds> limit = std::nullopt)
      : client_(client), limit_(limit) {}

  /// Errors: forbidden; unavailable; lease_ended for `only`.
  Result<LeasePage> list(const LeaseListing& listing);
  /// One entry for each of at most lease_admin::kMaxLeases leases, in the order of their ids. Its `left_ms`
  /// is 0 if the lease had ended. After an error some may be revoked, and the call is safe to repeat.
  Result<std::vector<lease_admin::Entry>> revoke(std::span<const LeaseId> leases, bool ends_now);

 private:
  using Queries = std::map<ShardId, lease_admin::Query>;
  using Answers = std::map<ShardId, Result<lease_admin::Answer>>;

  Result<void> begin();
  bool may_retry();
  Answers ask(const Queries& queries);
  Result<Answers> ask_all(const lease_admin::Query& query, LeasePage& page);
  Result<void> describe(const LeaseListing& listing, LeasePage& page);
  Result<void> name_owners(LeasePage& page);

  Client& client_;
  std::optional<std::chrono::milliseconds> limit_;
  TopologyPtr topology_;
  std::string responsive_;  // the rpc endpoint of a node that has answered the last queries, if any
  std::size_t next_node_ = 0;
  std::chrono::steady_clock::time_point retries_end_{};
};

}  // namespace dkv
