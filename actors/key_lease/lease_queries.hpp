// Answers an admin's queries about leases (messages/admin/lease_admin.hpp) from the LeaseIndex, without the
// disk.
#pragma once

#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/transaction/transaction_context.hpp"
#include "messages/admin/lease_admin.hpp"

namespace dkv {

/// Lives for one query on a serving primary.
class LeaseQueries {
 public:
  /// The key and the lease of each put that waits on this primary.
  using WaitingPuts = std::span<const std::pair<std::string_view, LeaseId>>;

  LeaseQueries(PrimaryState& state, WorkingSet& records, const TransactionHost& host, WaitingPuts waiting)
      : state_(state), records_(records), host_(host), waiting_(waiting) {}

  /// The reply waits until all that it shows is committed. An error means that nothing was revoked.
  Response answer(const rpc::Request& request, Effects& out);

 private:
  using Entries = std::vector<lease_admin::Entry>;

  bool owns(SlotId slot) const { return state_.topology->slots[slot.value] == state_.self.shard; }
  Result<Entries> run(const lease_admin::Query& query, Effects& out);
  lease_admin::Entry entry_of(const LeaseId& id) const;
  Entries list(const lease_admin::Query& query) const;
  Entries describe(const lease_admin::Query& query) const;
  Result<Entries> revoke(const lease_admin::Query& query, Effects& out);

  PrimaryState& state_;
  WorkingSet& records_;
  const TransactionHost& host_;
  WaitingPuts waiting_;
};

}  // namespace dkv
