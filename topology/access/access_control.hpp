// What a secure node knows about its callers: its own credentials and the cluster's users. Every port
// authenticates through it, and messages/authorizer.hpp then decides. An open node has none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "topology/access/credentials.hpp"

namespace dkv {

/// The steps by which an open cluster becomes secure. Nodes of neighboring steps work together.
enum class SecurityMode : std::uint8_t {
  allow,    ///< ZeroMQ ports are open; HTTP also serves callers without TLS or a token
  prefer,   ///< all ports are secure, but the node still connects to open ports
  require,  ///< nothing is open
};

std::string_view name_of(SecurityMode mode);

/// As the audit log shows it, such as: user add "shop" write "cart/".
std::string command_line_of(const rpc::Control& command);

/// All functions are thread-safe.
class AccessControl {
 public:
  /// Takes a line for the audit log. `is_refusal`: it is a warning. No other line may be dropped.
  using Log = std::function<void(bool is_refusal, const std::string& line)>;
  /// Returns the Unix time in seconds, by which tokens expire. It may jump either way.
  using WallClock = std::function<std::uint64_t()>;

  /// Without a `clock`, it uses the machine's.
  AccessControl(SecurityMode mode, NodeCredentials credentials, Log log, WallClock clock = {});

  SecurityMode mode() const { return mode_; }
  std::shared_ptr<const NodeCredentials> credentials() const;
  void set_credentials(NodeCredentials credentials);

  /// `users`: of the node's topology. `is_current`: the node has read it from the keepers since it started.
  /// Until then the first admin is only a monitor, because the cluster may have replaced that token.
  void set_users(const std::vector<User>& users, bool is_current);
  /// Ordered by name.
  std::vector<User> users() const;
  /// Whether the users are current, and were when `caller` was looked up. If not, a refusal should be sent as
  /// `unavailable`.
  bool is_current(const Caller& caller) const;

  /// Changes with the users and the credentials, and when a token expires. Long-lived callers must then be
  /// checked again.
  std::uint64_t generation() const {
    if (has_expiries_.load()) follow_clock();
    return generation_.load();
  }

  /// A result is never null. Errors: unauthenticated, also for an expired token; unavailable until the users
  /// are current.
  Result<Caller> by_token(std::string_view token) const;
  /// `public_key` is in Z85. A node key gives an admin for which is_node() holds.
  Result<Caller> by_key(std::string_view public_key) const;
  /// The present state of a caller that was authenticated earlier. Null stays null.
  Result<Caller> refresh(const Caller& caller) const;

  /// Strangers can cause refusals, so the audit log gets at most 20 in 10 s. The rest are counted.
  void log_refusal(std::string_view port, std::string_view address, std::string_view why);
  /// Since the node started, whether or not they were logged.
  std::uint64_t refusals() const { return refusals_.load(); }

  /// These take only authorized requests, and log each.
  void log_command(const Caller& caller, std::string_view address, const rpc::Control& command);
  void log_range_delete(const Caller& caller, std::string_view address, const KeyRange& range);
  /// Logs the first request of each backup, repair and compaction, and each revocation of leases.
  /// `shard` is its name.
  void log_maintenance(const Caller& caller, std::string_view address, const rpc::Maintenance& request,
                       std::string_view shard);

  /// What status() reports as problems.
  void set_problems(std::vector<std::string> problems);
  SecurityStatus status() const;

 private:
  using Callers = std::map<std::string, Caller, std::less<>>;
  struct LogBudget {
    std::chrono::steady_clock::time_point renewed{};
    std::size_t lines = 0;
    std::size_t suppressed = 0;
  };

  /// REQUIRES: the mutex.
  void index_callers();
  /// REQUIRES: the mutex.
  void begin_generation() const;
  /// Begins a generation if the clock has passed an expiry, in either direction.
  void follow_clock() const;
  Result<Caller> find(const Callers& callers, std::string_view secret, const char* refusal) const;
  /// Logs `line` unless this run of the command has logged it.
  void log_once(std::uint64_t run, const std::string& line);

  const SecurityMode mode_;
  const Log log_;
  const WallClock clock_;
  mutable std::atomic<std::uint64_t> generation_{0};
  std::atomic<bool> has_expiries_{false};
  // The expiries around the time at which the generation began.
  mutable std::atomic<std::uint64_t> last_expiry_s_{0};
  mutable std::atomic<std::uint64_t> next_expiry_s_{UINT64_MAX};
  std::atomic<std::uint64_t> refusals_{0};
  mutable std::mutex mutex_;
  std::shared_ptr<const NodeCredentials> credentials_;
  std::vector<User> users_;
  std::vector<std::string> problems_;
  bool is_current_ = false;
  Callers by_token_hash_;
  Callers by_public_key_;
  Callers early_callers_;  // from before the users were current; requests may still hold them
  LogBudget refusal_budget_;
  std::deque<std::pair<std::uint64_t, std::string>> logged_runs_;  // with their lines, the newest last
};

}  // namespace dkv
