#include "topology/plan/user_plan.hpp"

#include <algorithm>

#include "topology/access/token_expiry.hpp"
#include "topology/check.hpp"
#include "topology/plan/plan_step.hpp"

namespace dkv {

namespace {

/// A prefix has one grant, and a write grant includes reading.
void add_grants(User& user, const std::vector<Grant>& grants) {
  for (const Grant& grant : grants) {
    const auto held = std::ranges::find(user.grants, grant.prefix, &Grant::prefix);
    if (held == user.grants.end()) {
      user.grants.push_back(grant);
    } else if (grant.access == Access::write) {
      held->access = Access::write;
    }
  }
  std::ranges::sort(user.grants, {}, &Grant::prefix);
}

/// Revoking `read` removes the grants within the prefix, and revoking `write` leaves them for reading.
/// Refuses a revocation that would report success while another grant still gives the same access.
Result<void> remove_grants(User& user, const User& revoked) {
  if (revoked.role != UserRole::user && user.role > revoked.role)
    return refusal("user " + user.name + " has the role " + std::string(name_of(user.role)) +
                   ": revoke that");
  if (revoked.role == user.role) user.role = UserRole::user;
  for (const Grant& grant : revoked.grants) {
    const auto is_within = [&](const Grant& old) { return old.prefix.starts_with(grant.prefix); };
    if (grant.access == Access::read) std::erase_if(user.grants, is_within);
    for (Grant& old : user.grants) {
      if (is_within(old)) old.access = Access::read;
    }
  }
  for (const Grant& grant : revoked.grants) {
    if (user.role == UserRole::admin)
      return refusal("user " + user.name + " is an admin and may use every key: revoke that role");
    const auto covers = [&](const Grant& old) {
      return grant.prefix.starts_with(old.prefix) &&
             (grant.access == Access::read || old.access == Access::write);
    };
    if (std::any_of(user.grants.begin(), user.grants.end(), covers))
      return refusal("user " + user.name +
                     " has a grant on a shorter prefix, which covers this one: revoke that");
  }
  return {};
}

Result<void> edit_users(std::vector<User>& users, const rpc::Control& command) {
  const User& given = command.user;
  const auto at = std::ranges::lower_bound(users, given.name, {}, &User::name);
  const bool exists = at != users.end() && at->name == given.name;
  if (command.action == rpc::ControlAction::add_user) {
    // The same token means that this command is being repeated.
    if (exists && at->token_hash == given.token_hash) return {};
    if (exists) return refusal("user " + given.name + " already exists");
    add_grants(*users.insert(
                   at, {given.name, given.role, {}, given.token_hash, given.public_key, given.expires_at_s}),
               given.grants);
    return {};
  }
  if (command.action == rpc::ControlAction::remove_user) {
    if (exists) users.erase(at);
    return {};
  }
  if (!exists) return Error{Errc::not_found, "there is no user \"" + given.name + '"'};
  if (command.action == rpc::ControlAction::revoke) return remove_grants(*at, given);
  if (command.action == rpc::ControlAction::grant) {
    at->role = std::max(at->role, given.role);
    add_grants(*at, given.grants);
  } else {
    at->token_hash = given.token_hash;
    at->public_key = given.public_key;
    at->expires_at_s = expiry_after(command, at->expires_at_s);
  }
  return {};
}

}  // namespace

Result<Step> next_user_step(const Topology& topology, const rpc::Control& command, const User& first_admin) {
  if (!is_name(command.user.name))
    return refusal("a user name must have 1 to 63 characters of a-z, 0-9 and -, and not start with -");
  const std::vector<User> before = topology.users.empty() ? std::vector{first_admin} : topology.users;
  std::vector<User> users = before;
  if (auto edited = edit_users(users, command); !edited) return edited.error();
  if (users == before) return Step{};
  if (std::none_of(users.begin(), users.end(), [](const User& one) { return one.role == UserRole::admin; }))
    return refusal("user " + command.user.name + " is the last admin: add another one first");
  // Neither a missed date nor a wrong clock may lock all admins out.
  if (std::ranges::none_of(
          users, [](const User& one) { return one.role == UserRole::admin && one.expires_at_s == 0; }))
    return refusal("user " + command.user.name +
                   " is the last admin whose token never expires: add another one first");
  TopologyChange change = layout_of(topology);
  change.layout->users = std::move(users);
  return checked(topology, std::move(change));
}

std::vector<std::string> writable_read_grants(User user, const rpc::Control& command) {
  if (command.action != rpc::ControlAction::add_user && command.action != rpc::ControlAction::grant)
    return {};
  const User& given = command.user;
  add_grants(user, given.grants);
  user.role = std::max(user.role, given.role);
  const auto may_write = [](const User& one, const std::string& prefix) {
    return one.role == UserRole::admin || std::ranges::any_of(one.grants, [&](const Grant& grant) {
             return grant.access == Access::write && prefix.starts_with(grant.prefix);
           });
  };
  std::vector<std::string> prefixes;
  const auto collect = [&](const User& reader, const User& writer) {
    for (const Grant& grant : reader.grants) {
      if (grant.access == Access::read && may_write(writer, grant.prefix) &&
          std::ranges::find(prefixes, grant.prefix) == prefixes.end())
        prefixes.push_back(grant.prefix);
    }
  };
  collect(given, user);
  collect(user, given);
  return prefixes;
}

}  // namespace dkv
