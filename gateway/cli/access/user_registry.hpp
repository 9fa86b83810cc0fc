// Reads and changes the users of a running cluster.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "gateway/cli/command_session.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/common/admin/users.hpp"

namespace dkv::cli {

class UserRegistry final : public admin::UserChannel {
 public:
  /// Reads the users from the node with the newest topology. Errors: forbidden unless the caller is an admin;
  /// bad_request for an open cluster; unauthenticated; unavailable.
  static Result<UserRegistry> open(const GlobalOptions& options);

  /// As they were when the registry was opened. The first admin's token hash may be empty.
  const std::vector<User>& users() const override { return users_; }
  /// Errors: bad_request.
  Result<User> find(const std::string& name) const;

  /// Returns the refusal that the command would get, and changes nothing.
  Result<void> rehearse(rpc::Control command);

  Result<std::string> send(const rpc::Control& command) override;
  /// Waits briefly until the reachable nodes know of the command, so that the next one sees it at any node.
  std::vector<std::string> unconfirmed_nodes(const rpc::Control& command) override;

  /// admin::change_user(). Errors: the same, with bad_request for a missing user or grant.
  Result<admin::Outcome> change(const rpc::Control& command, bool if_exists = false);

 private:
  explicit UserRegistry(const ClientOptions& options);
  Result<void> read_users();
  /// The hash of the token that the caller's credentials file holds now. Empty: none.
  std::string own_hash() const;

  ClientOptions options_;
  std::string credentials_path_;
  CommandSession session_;
  std::vector<std::string> endpoints_;        // of the nodes that answered, best first
  std::map<std::string, std::string> names_;  // of all nodes, by endpoint
  std::vector<User> users_;
  Topology topology_;  // which has them, except for the first admin
};

}  // namespace dkv::cli
