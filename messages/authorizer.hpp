// The authorizer: the only code that decides what a user may do. What no rule allows is denied.
//
// Every function returns Errc::forbidden or success, and accepts a null caller (an open port). The result
// depends only on the user and the request, so a refusal reveals nothing about stored keys.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "messages/user.hpp"

namespace dkv {

/// The user's role must be at least `role`.
Result<void> authorize(const Caller& caller, UserRole role);

/// The operation table says whether the key needs read or write access. One grant must contain a prefix.
/// An operation on a lease needs any write grant.
Result<void> authorize(const Caller& caller, const Operation& operation);

/// One grant must contain the whole range. For scans, counts and range deletes.
Result<void> authorize(const Caller& caller, const KeyRange& range, Access access);

/// Read access to all keys with this prefix.
Result<void> authorize_watch(const Caller& caller, std::string_view prefix);

/// Any rpc request. One with operations passes only if all of them do.
Result<void> authorize(const Caller& caller, const rpc::Request& request);

/// The results of a batch that authorize() has refused: its first forbidden operation has that error, and all
/// others are aborted.
std::vector<OperationResult> forbidden_results(const Caller& caller, std::span<const Operation> operations);

/// Monitors see every quota. A user sees those within its grants, and the wider ones that limit its writes. A
/// refusal would tell it their use anyway.
bool sees_quota(const Caller& caller, std::string_view prefix);

/// Whether the caller may see the users in a topology.
bool sees_users(const Caller& caller);

}  // namespace dkv
