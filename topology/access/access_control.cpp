#include "topology/access/access_control.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "messages/admin/backup.hpp"
#include "messages/admin/compact.hpp"
#include "messages/admin/lease_admin.hpp"
#include "messages/admin/verify.hpp"
#include "topology/access/token_expiry.hpp"

namespace dkv {

namespace {

constexpr std::size_t kAuditLinesPerPeriod = 20;
constexpr std::chrono::seconds kAuditPeriod{10};
/// A command that is still running after so many later ones is logged again.
constexpr std::size_t kAuditedRuns = 256;

constexpr std::array<std::string_view, static_cast<std::size_t>(rpc::kLastControlAction)> kCommandNames{
    "failover",
    "promote",
    "promote --give-up-missing",
    "node add",
    "node move",
    "node remove",
    "shard add-copy",
    "shard remove-copy",
    "node keepers",
    "shard add",
    "shard remove",
    "shard weigh",
    "rebalance",
    "rebalance (wait)",
    "rebalance --limit",
    "rebalance --stop",
    "user add",
    "user grant",
    "user revoke",
    "user rotate",
    "user remove",
    "raise epochs",
    "node zone",
    "min-in-sync",
    "",  // retired numbers have no name
    "",
    "rebuild-keepers",
    "quota set",
    "quota remove",
    "",
    "heal after",
    "heal pause",
    "node drain",
    "node undrain",
    "rebalance --copies",
    "set homes",
    "compression on",
    "compression off"};
static_assert(!kCommandNames.back().empty(), "every ControlAction needs a name");

/// Arguments come from the network, and must not start a line of their own.
std::string quoted_for_log(std::string_view text) {
  std::string quoted = "\"";
  for (const char c : text) {
    const bool is_plain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
    quoted += is_plain ? std::string(1, c) : "\\x" + to_hex({&c, 1});
  }
  return quoted + '"';
}

std::string audit_line_of(const Caller& caller, std::string_view address, const std::string& command) {
  const std::string who = caller == nullptr ? "an unauthenticated caller"
                          : is_node(caller) ? "a holder of the node key"
                                            : "user " + caller->name;
  return "audit: " + who + " at " + std::string(address) + " sent: " + command;
}

}  // namespace

std::string command_line_of(const rpc::Control& command) {
  std::string line(kCommandNames.at(static_cast<std::size_t>(command.action) - 1));
  const auto add = [&](const std::string& argument) {
    if (!argument.empty()) line += ' ' + quoted_for_log(argument);
  };
  add(command.shard);
  add(command.node);
  std::for_each(command.names.begin(), command.names.end(), add);
  add(command.user.name);
  if (command.user.expires_at_s != 0) {
    line += " --expires " + expiry_text(command.user.expires_at_s);
  } else if (command.amount != 0) {
    line += rpc::concerns_users(command.action) ? " --expires never" : ' ' + std::to_string(command.amount);
  }
  if (rpc::concerns_quotas(command.action)) line += ' ' + quoted_for_log(command.quota.prefix);
  if (command.quota.max_bytes != 0) line += ' ' + std::to_string(command.quota.max_bytes);
  if (command.quota.evicts) line += " --evict";
  if (command.user.role != UserRole::user) line.append(" role ").append(name_of(command.user.role));
  for (const Grant& grant : command.user.grants) {
    const bool names_access = command.action != rpc::ControlAction::revoke || grant.access == Access::write;
    line.append(" ").append(names_access ? name_of(grant.access) : "prefix");
    line += ' ' + quoted_for_log(grant.prefix);
  }
  return line;
}

std::string_view name_of(SecurityMode mode) {
  return mode == SecurityMode::allow ? "allow" : mode == SecurityMode::prefer ? "prefer" : "require";
}

AccessControl::AccessControl(SecurityMode mode, NodeCredentials credentials, Log log, WallClock clock)
    : mode_(mode),
      log_(log ? std::move(log) : [](bool, const std::string&) {}),
      clock_(clock ? std::move(clock) : WallClock(unix_seconds)) {
  set_credentials(std::move(credentials));
}

std::shared_ptr<const NodeCredentials> AccessControl::credentials() const {
  const std::lock_guard lock(mutex_);
  return credentials_;
}

void AccessControl::set_credentials(NodeCredentials credentials) {
  const std::lock_guard lock(mutex_);
  credentials_ = std::make_shared<const NodeCredentials>(std::move(credentials));
  index_callers();
}

void AccessControl::set_users(const std::vector<User>& users, bool is_current) {
  const std::lock_guard lock(mutex_);
  if (users == users_ && is_current == is_current_) return;
  if (!is_current_) early_callers_ = by_public_key_;
  users_ = users;
  is_current_ = is_current;
  index_callers();
}

std::vector<User> AccessControl::users() const {
  const std::lock_guard lock(mutex_);
  return users_.empty() ? std::vector<User>{credentials_->first_admin} : users_;
}

bool AccessControl::is_current(const Caller& caller) const {
  const std::lock_guard lock(mutex_);
  const auto early = caller != nullptr ? early_callers_.find(caller->public_key) : early_callers_.end();
  return is_current_ && (early == early_callers_.end() || early->second != caller);
}

void AccessControl::index_callers() {
  by_token_hash_.clear();
  by_public_key_.clear();
  for (const KeyPair& key : credentials_->keys) {
    by_public_key_[key.public_key] = std::make_shared<const User>(
        User{std::string(kNodeUserName), UserRole::admin, {}, {}, key.public_key});
  }
  const auto add = [&](User user) {
    const auto caller = std::make_shared<const User>(std::move(user));
    by_token_hash_.emplace(caller->token_hash, caller);
    by_public_key_.emplace(caller->public_key, caller);
  };
  std::for_each(users_.begin(), users_.end(), add);
  if (users_.empty()) {
    User first = credentials_->first_admin;
    if (!is_current_) first.role = UserRole::monitor;
    add(std::move(first));
  }
  has_expiries_ = std::ranges::any_of(users_, [](const User& user) { return user.expires_at_s != 0; });
  begin_generation();
}

void AccessControl::begin_generation() const {
  const std::uint64_t now = clock_();
  std::uint64_t last = 0;
  std::uint64_t next = UINT64_MAX;
  for (const User& user : users_) {
    if (user.expires_at_s <= now) {
      last = std::max(last, user.expires_at_s);
    } else {
      next = std::min(next, user.expires_at_s);
    }
  }
  ++generation_;  // first, so that a thread that sees the new bounds also sees the new generation
  last_expiry_s_ = last;
  next_expiry_s_ = next;
}

/// No timer is involved, so tokens expire even while the node's other threads wait for a disk.
void AccessControl::follow_clock() const {
  if (const std::uint64_t now = clock_(); now >= last_expiry_s_.load() && now < next_expiry_s_.load()) return;
  const std::lock_guard lock(mutex_);
  begin_generation();
}

Result<Caller> AccessControl::find(const Callers& callers, std::string_view secret,
                                   const char* refusal) const {
  const std::lock_guard lock(mutex_);
  const auto found = callers.find(secret);
  const User* user = found != callers.end() ? found->second.get() : nullptr;
  const std::uint64_t now = user != nullptr && user->expires_at_s != 0 ? clock_() : 0;
  if (user != nullptr && !has_expired(*user, now)) return found->second;
  if (is_current_)
    return Error{Errc::unauthenticated, user != nullptr ? describe_expiry(*user, now) : refusal};
  return Error{Errc::unavailable,
               "this node does not know the credentials, and has not reached the cluster's keepers yet"};
}

/// The time of the lookup can reveal a hash, from which the token does not follow.
Result<Caller> AccessControl::by_token(std::string_view token) const {
  if (token.empty()) return Error{Errc::unauthenticated, "the token is empty"};
  return find(by_token_hash_, hash_token(token), "the token is wrong, or was rotated or removed");
}

Result<Caller> AccessControl::by_key(std::string_view public_key) const {
  return find(by_public_key_, public_key, "the token or key is wrong, or was rotated or removed");
}

Result<Caller> AccessControl::refresh(const Caller& caller) const {
  if (caller == nullptr) return caller;
  return by_key(caller->public_key);
}

void AccessControl::log_refusal(std::string_view port, std::string_view address, std::string_view why) {
  ++refusals_;
  std::size_t suppressed = 0;
  {
    const std::lock_guard lock(mutex_);
    LogBudget& budget = refusal_budget_;
    const auto now = std::chrono::steady_clock::now();
    if (now >= budget.renewed + kAuditPeriod) budget = {now, 0, budget.suppressed};
    if (++budget.lines > kAuditLinesPerPeriod) {
      ++budget.suppressed;
      return;
    }
    suppressed = std::exchange(budget.suppressed, 0);
  }
  std::string line("audit: refused ");
  line.append(address).append(" on the ").append(port).append(" port: ").append(why);
  if (suppressed > 0) line += " (" + std::to_string(suppressed) + " similar messages suppressed)";
  log_(true, line);
}

void AccessControl::log_command(const Caller& caller, std::string_view address, const rpc::Control& command) {
  if (command.only_tells || command.action == rpc::ControlAction::await_moves) return;
  log_(false, audit_line_of(caller, address, command_line_of(command)));
}

void AccessControl::log_range_delete(const Caller& caller, std::string_view address, const KeyRange& range) {
  const std::string end = range.high.empty() ? "the end" : quoted_for_log(range.high);
  log_(false, audit_line_of(caller, address, "delete keys from " + quoted_for_log(range.low) + " to " + end));
}

void AccessControl::log_maintenance(const Caller& caller, std::string_view address,
                                    const rpc::Maintenance& request, std::string_view shard) {
  const auto sent = [&](std::uint64_t run, const std::string& command) {
    log_once(run, audit_line_of(caller, address, command));
  };
  switch (request.service) {
    case rpc::Service::backup:
      if (const auto query = backup::decode_query(request.query)) sent(query->run, "backup");
      break;
    case rpc::Service::cut:
      if (const auto plan = backup::decode_cut_plan(request.query)) sent(plan->run, "backup");
      break;
    case rpc::Service::verify:
      if (const auto query = verify::decode_query(request.query);
          query && query->step >= verify::Step::rebuild)
        sent(query->run, "verify --repair " + quoted_for_log(shard) +
                             (query->step == verify::Step::overwrite ? " --overwrite" : ""));
      break;
    case rpc::Service::compact:  // a run repeats the same query until it is done
      if (const auto query = compact::decode_query(request.query); query && !query->only_estimates)
        sent(query->run, "compact " + quoted_for_log(shard));
      break;
    case rpc::Service::leases:
      if (const auto query = lease_admin::decode_query(request.query);
          query && query->step >= lease_admin::Step::revoke) {
        std::string command = "lease revoke --admin";
        if (query->step == lease_admin::Step::revoke_now) command += " --now";
        for (const LeaseId& lease : query->leases) command += ' ' + to_string(lease);
        log_(false, audit_line_of(caller, address, command));
      }
      break;
    case rpc::Service::epochs:  // it changes nothing, and shows no data
      break;
  }
}

void AccessControl::log_once(std::uint64_t run, const std::string& line) {
  {
    const std::lock_guard lock(mutex_);
    const auto is_same = [&](const auto& logged) { return logged.first == run && logged.second == line; };
    if (std::any_of(logged_runs_.rbegin(), logged_runs_.rend(), is_same)) return;
    if (logged_runs_.size() == kAuditedRuns) logged_runs_.pop_front();
    logged_runs_.emplace_back(run, line);
  }
  log_(false, line);
}

void AccessControl::set_problems(std::vector<std::string> problems) {
  const std::lock_guard lock(mutex_);
  problems_ = std::move(problems);
}

SecurityStatus AccessControl::status() const {
  const std::lock_guard lock(mutex_);
  SecurityStatus status{std::string(name_of(mode_)),
                        {},
                        credentials_->validity.expires,
                        credentials_->certificate_pem,
                        problems_};
  status.trust = TrustStatus{{}, credentials_->validity.renewal_due};
  for (const KeyPair& key : credentials_->keys) status.trust->node_keys.push_back(key.public_key);
  if (mode_ == SecurityMode::allow) status.open_ports = open_node_status().open_ports;
  return status;
}

}  // namespace dkv
