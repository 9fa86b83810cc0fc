// The workflow that adds, changes or removes a user.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/admin/outcome.hpp"
#include "messages/result.hpp"
#include "messages/rpc.hpp"

namespace dkv::admin {

class UserChannel {
 public:
  virtual ~UserChannel() = default;

  /// As they were before the command. They may be out of date.
  virtual const std::vector<User>& users() const = 0;
  /// Returns the node's answer. Errors: the node's; unknown_outcome if the command may have taken effect.
  virtual Result<std::string> send(const rpc::Control& command) = 0;
  /// The nodes that may not know of the command that was just sent. It may wait for them briefly.
  virtual std::vector<std::string> unconfirmed_nodes(const rpc::Control& command) = 0;
};

/// Errors: not_found.
Result<User> find_user(const std::vector<User>& users, const std::string& name);

/// Whether the argument of a grant or a revocation has a prefix or a role.
inline bool names_rights(const User& given) { return !given.grants.empty() || given.role != UserRole::user; }

/// Validates and sends the command. Errors: bad_request; not_found for a missing user; those of the channel.
Result<std::string> send_user_change(UserChannel& channel, const rpc::Control& command);

/// The second half of change_user(), for a caller that must store a new token in between.
Warnings confirm_user_change(UserChannel& channel, const rpc::Control& command);

/// Errors: as send_user_change(). Unless `if_exists`, also not_found after a revocation that names a prefix
/// without a grant, and leaves the user another grant.
Result<Outcome> change_user(UserChannel& channel, const rpc::Control& command, bool if_exists);

}  // namespace dkv::admin
