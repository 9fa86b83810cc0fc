// What the steward must know about its node's security settings.
#pragma once

#include <optional>

#include "messages/user.hpp"

namespace dkv {

struct UserPolicy {
  /// From the node's credentials. Without one the node is open, and refuses user commands.
  std::optional<User> first_admin{};
  /// The node accepts open peers, so the cluster may include releases that cannot read users.
  bool may_have_older_nodes = false;
};

}  // namespace dkv
