// Reads and changes the users of a running cluster.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "gateway/cli/global_options.hpp"
#include "gateway/client/client.hpp"

namespace dkv::cli {

class UserRegistry {
 public:
  /// Reads the users from the node with the newest topology. Errors: forbidden unless the caller is an admin;
  /// bad_request for an open cluster; unauthenticated; unavailable.
  static Result<UserRegistry> open(const GlobalOptions& options);

  /// As they were when the registry was opened.
  const std::vector<User>& users() const { return users_; }
  /// Errors: bad_request.
  Result<User> find(const std::string& name) const;

  /// Returns the refusal that the command would get, and changes nothing.
  Result<void> rehearse(rpc::Control command);

  /// Carries out the command, then waits briefly until the reachable nodes know of it. Errors:
  /// unknown_outcome if any attempt may have taken effect; otherwise the refusal.
  Result<void> change(const rpc::Control& command);

 private:
  explicit UserRegistry(const ClientOptions& options);
  Result<void> read_users();
  Result<void> send(const rpc::Control& command);
  void await_nodes();

  std::chrono::milliseconds timeout_;
  Client observer_;
  Client commander_;
  std::vector<std::string> endpoints_;  // of the nodes that answered, best first
  std::vector<User> users_;
};

}  // namespace dkv::cli
