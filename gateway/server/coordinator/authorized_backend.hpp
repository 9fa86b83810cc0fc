// The Backend as one caller may use it. Handlers have no other, because what passes here runs with the node's
// own rights: locally, or on other nodes with the node key.
//
// Each function asks messages/authorizer.hpp first, and does nothing if it refuses. A refusal is logged, and
// is Errc::forbidden, or Errc::unavailable while the node's users may be outdated.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/server/coordinator/backend.hpp"
#include "messages/once.hpp"
#include "topology/access/access_control.hpp"

namespace dkv {

class AuthorizedBackend {
 public:
  /// All arguments must outlive it. `access` is null on an open node. `address`: the caller's.
  AuthorizedBackend(Backend& backend, AccessControl* access, const Caller& caller, std::string_view address)
      : backend_(backend), access_(access), caller_(caller), address_(address) {}

  Result<void> admit(UserRole role) const;
  /// For an operation that the event loop will send itself. Scopes `once` to the caller.
  Result<void> admit(const Operation& operation, OnceId& once) const;
  /// The same for a batch. One forbidden operation refuses all of it.
  Result<void> admit(rpc::Request& batch) const;
  /// Which operation admit() has refused. See forbidden_results().
  std::vector<OperationResult> refusal_of(const rpc::Request& batch) const;
  /// For a waiting operation that was admitted earlier: with the caller's present rights.
  Result<void> admit_again(const Operation& operation) const;
  /// For a watch that the server will open. It must be admitted again when the users change.
  Result<void> admit_watch(std::string_view prefix) const;
  /// For a monitor, once the users are current: a first admin whose token was replaced is one until then.
  Result<void> admit_queue_counts() const;

  /// Sends a status, topology or control request, and waits.
  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope = Scope::node) const;
  /// Deletes page by page, and advances `session` unless it is null. Starts no page after a quarter of
  /// `timeout`, and returns a cursor if keys remain. Errors: also those of remove_all(). `sender`: see
  /// Origin.
  Result<RemovedKeys> delete_range(const RemoveOptions& range, AckMode ack,
                                   const std::shared_ptr<Session>& session, std::chrono::milliseconds timeout,
                                   std::uint64_t sender) const;
  /// Executes a batch on the owners of its keys, and waits for a result for each operation.
  std::vector<OperationResult> execute(rpc::Request batch, std::chrono::milliseconds timeout,
                                       std::uint64_t sender) const;
  Result<ScanResult> scan(const ScanOptions& options) const;
  /// For monitors, whatever their grants. The handler may reveal only the names of queues, and figures.
  Result<ScanResult> scan_for_queue_counts(const ScanOptions& options) const;
  /// Both are for admins. A revocation is logged.
  Result<LeasePage> list_leases(const LeaseListing& listing) const;
  Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now) const;
  Result<std::string> metrics() const;
  Result<ClusterReport> cluster_report() const;
  /// With keys only for an admin.
  Result<std::string> slow_requests() const;
  /// Likewise.
  Result<std::string> top(std::size_t limit) const;
  /// As far as this node knows them. Errors: also bad_request on an open node.
  Result<std::vector<User>> users() const;
  /// The only calls that need no rights. Each reveals one bit.
  bool is_ready(std::chrono::milliseconds timeout) const;
  bool has_hung_thread() const { return backend_.has_hung_thread(); }

 private:
  Result<void> audited(Result<void> decision) const { return audited(std::move(decision), caller_); }
  Result<void> audited(Result<void> decision, const Caller& caller) const;

  Backend& backend_;
  AccessControl* const access_;
  const Caller& caller_;
  const std::string_view address_;
};

}  // namespace dkv
