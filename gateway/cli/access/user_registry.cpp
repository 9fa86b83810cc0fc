#include "gateway/cli/access/user_registry.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/admin/errors.hpp"
#include "messages/try.hpp"
#include "topology/access/credentials.hpp"
#include "topology/access/token_expiry.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;

/// A dead node delays a revocation by this much.
constexpr std::chrono::milliseconds kObserverDeadline = 2s;
constexpr std::chrono::milliseconds kSpreadsWithin = 3s;
constexpr std::chrono::milliseconds kRetryPause = 50ms;

/// A missing user is a usage error, unlike a missing key.
template <class T>
Result<T> with_usage_error(Result<T> result) {
  if (result || result.error().code != Errc::not_found) return result;
  return Error{Errc::bad_request, result.error().message};
}

}  // namespace

UserRegistry::UserRegistry(const ClientOptions& options)
    : options_(options), session_(options, std::min(options.deadline, kObserverDeadline)) {}

Result<UserRegistry> UserRegistry::open(const GlobalOptions& options) {
  DKV_TRY(const ClientOptions connection, client_options(options));
  UserRegistry registry(connection);
  registry.credentials_path_ = credentials_path(options);
  const Wait wait("a node", connection.deadline);
  Result<void> read = registry.read_users();
  while (!read && is_transient(read.error()) && wait.try_pause(kRetryPause)) read = registry.read_users();
  if (!read && read.error().code == Errc::forbidden)  // the status that it asked for needs only a monitor
    return Error{Errc::forbidden, "user commands need the role admin"};
  if (!read) return read.error();
  if (registry.users_.empty()) {
    // The first admin is not in the topology yet. A monitor and an open cluster also show no users, but they
    // get a refusal for a command.
    rpc::Control probe{};
    probe.action = rpc::ControlAction::grant;
    probe.user.name = kFirstAdminName;
    if (const auto allowed = registry.rehearse(probe); !allowed) return allowed.error();
    // As it is the only user, the caller is that user or holds a node's folder.
    const auto node = read_node_credentials(registry.credentials_path_);
    registry.users_.push_back(node ? node->first_admin
                                   : User{kFirstAdminName, UserRole::admin, {}, registry.own_hash()});
  }
  return registry;
}

std::string UserRegistry::own_hash() const {
  const auto caller = read_client_credentials(credentials_path_);
  return caller && !caller->token.empty() ? hash_token(caller->token) : "";
}

Result<void> UserRegistry::read_users() {
  DKV_TRY(const TopologyPtr topology, session_.observer().topology());
  DKV_TRY(const auto nodes, session_.ask(*topology));
  names_.clear();
  for (const NodeInfo& node : topology->nodes) names_.emplace(node.rpc, node.name);
  endpoints_.clear();
  for (const AskedNode& node : session_.rank(nodes)) {
    // This fails for a node of another cluster.
    const auto whole = session_.observer().whole_topology_of(node.endpoint);
    if (!whole) continue;
    if (endpoints_.empty()) {
      if (node.status->isolated)
        warn("no node reaches a majority of the keepers, so the users may be out of date");
      topology_ = *whole;
      users_ = whole->users;
    }
    endpoints_.push_back(node.endpoint);
  }
  if (endpoints_.empty()) return Error{Errc::unavailable, "no node is reachable"};
  return {};
}

Result<User> UserRegistry::find(const std::string& name) const {
  return with_usage_error(admin::find_user(users_, name));
}

Result<void> UserRegistry::rehearse(rpc::Control command) {
  command.only_tells = true;
  const auto sent = with_usage_error(admin::send_user_change(*this, command));
  if (sent) return {};
  if (sent.error().code == Errc::unknown_outcome)
    return Error{Errc::unavailable, "no node answered, and nothing was changed"};
  return sent.error();
}

Result<admin::Outcome> UserRegistry::change(const rpc::Control& command, bool if_exists) {
  return with_usage_error(admin::change_user(*this, command, if_exists));
}

/// User commands are idempotent, so each node is tried in turn.
Result<std::string> UserRegistry::send(const rpc::Control& command) {
  std::optional<Error> undecided;
  std::optional<Wait> wait;  // from the first failure, which may itself take the whole timeout
  while (true) {
    auto answer = with_usage_error(session_.send(endpoints_.front(), command));
    if (answer || answer.error().code == Errc::bad_request) return answer;
    if (answer.error().code == Errc::unknown_outcome) undecided = answer.error();
    if (!wait) wait.emplace("the cluster", options_.deadline);
    if (!is_transient(answer.error()) || !wait->try_pause(kRetryPause))
      return undecided.value_or(answer.error());
    std::rotate(endpoints_.begin(), endpoints_.begin() + 1, endpoints_.end());
  }
}

std::vector<std::string> UserRegistry::unconfirmed_nodes(const rpc::Control& command) {
  const auto subject = find(command.user.name);
  // Then the nodes that have the change refuse the caller.
  bool ends_own_rights = subject && !subject->token_hash.empty() && subject->token_hash == own_hash() &&
                         (command.action == rpc::ControlAction::rotate_token ||
                          command.action == rpc::ControlAction::remove_user);
  const Wait wait("the nodes to confirm", kSpreadsWithin);
  std::map<std::string, std::string> behind = names_;
  std::vector<std::string> awaited = endpoints_;
  std::uint64_t newest = 0;
  while (!awaited.empty() && wait.has_time()) {
    const auto statuses = session_.observer().status(awaited);
    for (const auto& status : statuses) {
      if (status) newest = std::max(newest, status->topology_version);
      ends_own_rights = ends_own_rights || (!status && status.error().code == Errc::forbidden);
    }
    std::vector<std::string> still_awaited;
    for (std::size_t i = 0; i < statuses.size(); ++i) {
      const auto& status = statuses[i];
      if (status ? !ends_own_rights && status->topology_version == newest
                 : ends_own_rights && !is_transient(status.error())) {
        behind.erase(awaited[i]);
      } else if (status && !status->isolated) {
        still_awaited.push_back(awaited[i]);
      }
    }
    awaited = std::move(still_awaited);
    if (!awaited.empty()) wait.pause(kRetryPause);
  }
  std::vector<std::string> names;
  names.reserve(behind.size());
  for (const auto& [endpoint, name] : behind) names.push_back(name);
  return names;
}

}  // namespace dkv::cli
