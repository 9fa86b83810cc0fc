#include "messages/authorizer.hpp"

#include <algorithm>

#include "messages/admin/restore_marker_key.hpp"

namespace dkv {

namespace {

bool has_role(const Caller& caller, UserRole role) { return caller == nullptr || caller->role >= role; }

template <class Contains>
Result<void> require_grant(const Caller& caller, Access access, std::string_view subject,
                           const Contains& contains) {
  if (has_role(caller, UserRole::admin)) return {};
  const auto allows = [&](const Grant& grant) { return grant.access >= access && contains(grant.prefix); };
  if (std::any_of(caller->grants.begin(), caller->grants.end(), allows)) return {};
  return Error{Errc::forbidden, "user " + caller->name + " has no " + std::string(name_of(access)) +
                                    " grant that covers " + std::string(subject)};
}

Result<void> require_any_write_grant(const Caller& caller) {
  return require_grant(caller, Access::write, "any key", [](const std::string&) { return true; });
}

/// Every user may learn whether a restore is incomplete, or an export could pass for whole.
bool asks_whether_restoring(const Operation& operation) {
  return operation.code == OpCode::check && operation.condition.kind == Condition::Kind::exists &&
         !operation.is_prefix && operation.key == kRestoreMarkerKey;
}

}  // namespace

Result<void> authorize(const Caller& caller, UserRole role) {
  if (has_role(caller, role)) return {};
  return Error{Errc::forbidden, "user " + caller->name + " does not have the role " +
                                    std::string(name_of(role)) + ", which this request needs"};
}

Result<void> authorize(const Caller& caller, const Operation& operation) {
  if (is_on_lease(operation.code)) return require_any_write_grant(caller);  // the port has set its owner
  if (asks_whether_restoring(operation)) return {};
  return require_grant(caller, writes(operation) ? Access::write : Access::read,
                       operation.is_prefix ? "this whole prefix" : "this key",
                       [&](const std::string& prefix) { return operation.key.starts_with(prefix); });
}

Result<void> authorize(const Caller& caller, const KeyRange& range, Access access) {
  return require_grant(
      caller, access, "this whole range; use a prefix within one grant", [&](const std::string& prefix) {
        const std::string end = behind_prefix(prefix);
        return range.low >= prefix && (end.empty() || (!range.high.empty() && range.high <= end));
      });
}

Result<void> authorize_watch(const Caller& caller, std::string_view prefix) {
  return require_grant(caller, Access::read, "this prefix",
                       [&](const std::string& granted) { return prefix.starts_with(granted); });
}

Result<void> authorize(const Caller& caller, const rpc::Request& request) {
  if (caller == nullptr) return {};
  switch (request.type) {  // without a default: the compiler names a type that has no rule
    case rpc::Type::operations:
      for (const Operation& operation : request.operations) {
        if (auto allowed = authorize(caller, operation); !allowed) return allowed;
      }
      return {};
    case rpc::Type::scan: {
      const rpc::Scan& scan = *request.scan;
      return authorize(caller, scan.down ? KeyRange{scan.to, scan.from} : KeyRange{scan.from, scan.to},
                       Access::read);
    }
    case rpc::Type::release:  // the port has scoped its client id to the user
      return require_any_write_grant(caller);
    case rpc::Type::topology:
      return authorize(caller, request.whole ? UserRole::monitor : UserRole::user);
    case rpc::Type::status:
      return authorize(caller, request.only_quotas ? UserRole::user : UserRole::monitor);
    case rpc::Type::slow:
    case rpc::Type::top:
      return authorize(caller, UserRole::monitor);
    case rpc::Type::control:
    case rpc::Type::maintenance:
      return authorize(caller, UserRole::admin);
    case rpc::Type::error:
      break;
  }
  return Error{Errc::forbidden, "no user may send this kind of request"};
}

std::vector<OperationResult> forbidden_results(const Caller& caller, std::span<const Operation> operations) {
  std::vector<OperationResult> results(operations.size(), aborted());
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const auto allowed = authorize(caller, operations[i]);
    if (allowed) continue;
    results[i] = OperationResult::failed(allowed.error().code, allowed.error().message);
    break;
  }
  return results;
}

bool sees_quota(const Caller& caller, std::string_view prefix) {
  const auto is_within = [&](const std::string& granted) { return granted.starts_with(prefix); };
  return has_role(caller, UserRole::monitor) || authorize_watch(caller, prefix).has_value() ||
         require_grant(caller, Access::write, "this prefix", is_within).has_value();
}

bool sees_users(const Caller& caller) { return has_role(caller, UserRole::admin); }

}  // namespace dkv
