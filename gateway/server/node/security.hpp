// A node's security settings: whether it has credentials, and keeping them in step with their folder.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "gateway/client/options.hpp"
#include "topology/access/access_control.hpp"
#include "topology/topology.hpp"

namespace dkv {

class NodeSecurity {
 public:
  using Log = std::function<void(LogLevel, std::string_view)>;

  /// An empty `folder` gives an open node. `audit` takes the lines that no log level may drop.
  /// Errors: those of read_node_credentials().
  static Result<NodeSecurity> load(const std::string& folder, SecurityMode mode, Log log,
                                   std::function<void(std::string_view)> audit);

  /// Null on an open node.
  const std::shared_ptr<AccessControl>& access() const { return access_; }
  const std::string& folder() const { return folder_; }
  /// Whether this node may connect to open ports although it has credentials.
  bool allows_open() const { return access_ && access_->mode() != SecurityMode::require; }
  /// Whether its own ports need credentials.
  bool has_secure_ports() const { return access_ && access_->mode() != SecurityMode::allow; }
  /// Whether other machines could use the node without credentials, if it listens on `address`.
  bool is_exposed_at(const std::string& address) const;

  /// For a client that acts as this node. It ignores the environment.
  ClientOptions client_options(std::vector<std::string> seeds, std::chrono::milliseconds deadline) const;
  SecurityStatus status() const { return access_ ? access_->status() : open_node_status(); }

  /// Before the ports open on `address`. Warns of open ports beyond loopback. Errors: bad_request, if the
  /// node has no credentials but its cluster has users, or it has run with secure ports.
  Result<void> prepare(const Topology& topology, const NodeInfo& self, const std::string& address,
                       const std::string& data);
  /// Notes in the data folder that the ports are secure, so that a forgotten option cannot open them.
  Result<void> record_in(const std::string& data) const;
  /// Every second or so. Takes changed files, and keeps the old credentials while the new ones are unusable.
  /// False: the key that the ports listen with was dropped, so nobody can connect until the node restarts.
  bool reload();

 private:
  NodeSecurity(std::string folder, Log log) : folder_(std::move(folder)), log_(std::move(log)) {}
  /// Replaces those parts of `credentials` whose files are usable, and says what is wrong with the others.
  Result<void> take_usable_files(NodeCredentials& credentials);
  void recheck_when_valid(const NodeCredentials& credentials);
  void report_problems();

  std::string folder_;
  Log log_;
  std::shared_ptr<AccessControl> access_;
  NodeInfo self_;
  KeyPair listening_key_;
  std::string file_stamps_;              // at the last reload
  std::string pending_error_;            // in the files as they are
  std::string file_error_;               // the same, once it has lasted
  std::int64_t recheck_at_ = INT64_MAX;  // Unix time at which a certificate becomes valid
};

}  // namespace dkv
