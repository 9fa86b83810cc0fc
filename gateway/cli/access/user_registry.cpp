#include "gateway/cli/access/user_registry.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <thread>

#include "gateway/cli/console.hpp"
#include "gateway/diagnosis/cluster_view.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;
using Steady = std::chrono::steady_clock;

/// A dead node delays a revocation by this much.
constexpr std::chrono::milliseconds kObserverDeadline = 2s;
/// Longer than a node works on a command before it answers.
constexpr std::chrono::milliseconds kCommandDeadline = 6s;
constexpr std::chrono::milliseconds kSpreadsWithin = 3s;
constexpr std::chrono::milliseconds kRetryPause = 50ms;

ClientOptions with_deadline(ClientOptions options, std::chrono::milliseconds deadline) {
  options.deadline = deadline;
  return options;
}

bool is_transient(const Error& error) {
  return error.code == Errc::unavailable || error.code == Errc::unknown_outcome ||
         error.code == Errc::overloaded;
}

}  // namespace

UserRegistry::UserRegistry(const ClientOptions& options)
    : options_(options),
      observer_(with_deadline(options, std::min(options.deadline, kObserverDeadline))),
      commander_(with_deadline(options, kCommandDeadline)) {}

Result<UserRegistry> UserRegistry::open(const GlobalOptions& options) {
  const auto made = client_options(options);
  if (!made) return made.error();
  UserRegistry registry(*made);
  const std::string path = credentials_path(options);
  if (const auto caller = read_client_credentials(path); caller && !caller->token.empty())
    registry.own_hash_ = hash_token(caller->token);
  const auto until = Steady::now() + made->deadline;
  Result<void> read = registry.read_users();
  while (!read && is_transient(read.error()) && Steady::now() < until) {
    std::this_thread::sleep_for(kRetryPause);
    read = registry.read_users();
  }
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
    const auto node = read_node_credentials(path);
    registry.users_.push_back(node ? node->first_admin
                                   : User{kFirstAdminName, UserRole::admin, {}, registry.own_hash_});
  }
  return registry;
}

Result<void> UserRegistry::read_users() {
  const auto topology = observer_.topology();
  if (!topology) return topology.error();
  std::vector<std::string> all;
  for (const NodeInfo& node : (*topology)->nodes) all.push_back(node.rpc);
  const auto statuses = observer_.status(all);
  if (auto admitted = check_admitted(statuses); !admitted) return admitted;
  std::multimap<std::pair<bool, std::uint64_t>, std::string> ranked;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (statuses[i])
      ranked.emplace(std::pair(statuses[i]->isolated, UINT64_MAX - statuses[i]->topology_version), all[i]);
  }
  endpoints_.clear();
  for (const auto& [rank, endpoint] : ranked) {
    // This fails for a node of another cluster.
    const auto whole = observer_.whole_topology_of(endpoint);
    if (!whole) continue;
    if (endpoints_.empty()) {
      if (rank.first) warn("no node reaches a majority of the keepers, so the users may be out of date");
      users_ = whole->users;
    }
    endpoints_.push_back(endpoint);
  }
  if (endpoints_.empty()) return Error{Errc::unavailable, "no node is reachable"};
  return {};
}

Result<User> UserRegistry::find(const std::string& name) const {
  for (const User& user : users_) {
    if (user.name == name) return user;
  }
  return Error{Errc::bad_request, "there is no user \"" + name + '"'};
}

Result<void> UserRegistry::rehearse(rpc::Control command) {
  command.only_tells = true;
  auto sent = send(command);
  if (!sent && sent.error().code == Errc::unknown_outcome)
    return Error{Errc::unavailable, "no node answered, and nothing was changed"};
  return sent;
}

Result<void> UserRegistry::change(const rpc::Control& command, const std::string& new_credentials) {
  if (auto sent = send(command); !sent) return sent;
  const auto subject = find(command.user.name);
  const bool ends_own_token = subject && !own_hash_.empty() && subject->token_hash == own_hash_ &&
                              (command.action == rpc::ControlAction::rotate_token ||
                               command.action == rpc::ControlAction::remove_user);
  if (!ends_own_token) {
    await_nodes(observer_);
  } else if (!new_credentials.empty()) {
    ClientOptions options = with_deadline(options_, kObserverDeadline);
    options.credentials = new_credentials;
    Client renewed(std::move(options));
    await_nodes(renewed);
  }
  return {};
}

/// User commands are idempotent, so each node is tried in turn.
Result<void> UserRegistry::send(const rpc::Control& command) {
  std::optional<Error> undecided;
  std::optional<Steady::time_point> until;  // from the first failure, which may itself take the whole timeout
  while (true) {
    const auto answer = commander_.control(endpoints_.front(), command);
    if (answer) return {};
    // A missing user is a usage error, unlike a missing key.
    if (answer.error().code == Errc::not_found) return Error{Errc::bad_request, answer.error().message};
    if (answer.error().code == Errc::unknown_outcome) undecided = answer.error();
    if (!until) until = Steady::now() + options_.deadline;
    if (!is_transient(answer.error()) || Steady::now() >= *until) return undecided.value_or(answer.error());
    std::rotate(endpoints_.begin(), endpoints_.begin() + 1, endpoints_.end());
    std::this_thread::sleep_for(kRetryPause);
  }
}

/// So that the next command sees the change at any node.
void UserRegistry::await_nodes(Client& client) const {
  const auto until = Steady::now() + kSpreadsWithin;
  while (Steady::now() < until) {
    std::uint64_t oldest = UINT64_MAX;
    std::uint64_t newest = 0;
    for (const auto& status : client.status(endpoints_)) {
      if (!status || status->isolated) continue;
      oldest = std::min(oldest, status->topology_version);
      newest = std::max(newest, status->topology_version);
    }
    if (oldest >= newest) return;
    std::this_thread::sleep_for(kRetryPause);
  }
}

}  // namespace dkv::cli
