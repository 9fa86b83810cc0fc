#include "gateway/common/admin/users.hpp"

#include <algorithm>

#include "gateway/text/quota_text.hpp"
#include "messages/text/list_text.hpp"
#include "topology/access/token_expiry.hpp"
#include "topology/plan/user_plan.hpp"

namespace dkv::admin {

namespace {

constexpr const char* kNoSuchGrant = "no_such_grant";

bool keeps_a_grant(const User& before, const User& revoked) {
  return std::ranges::any_of(before.grants, [&](const Grant& held) {
    return std::ranges::none_of(revoked.grants,
                                [&](const Grant& one) { return held.prefix.starts_with(one.prefix); });
  });
}

void warn_of_idle_revocation(const User& before, const User& revoked, Warnings& warnings) {
  for (const Grant& grant : revoked.grants) {
    const auto is_removed = [&](const Grant& one) { return one.prefix.starts_with(grant.prefix); };
    if (grant.prefix.empty() || std::ranges::any_of(before.grants, is_removed)) continue;
    warnings.push_back({kNoSuchGrant, "user " + before.name + " had no grant that starts with " +
                                          quota_subject(grant.prefix)});
  }
  if (revoked.role > before.role) {
    warnings.push_back({"no_such_role", "user " + before.name + " did not have the role " +
                                            std::string(name_of(revoked.role))});
  }
}

Warning unconfirmed_user_change(const std::vector<std::string>& nodes) {
  const std::string names = join(nodes, ", ");
  return {
      "unconfirmed",
      (nodes.size() == 1 ? "node " + names + " has" : "nodes " + names + " have") +
          " not confirmed the change. A node keeps the old tokens and grants until it reaches the keepers; "
          "stop it if that cannot wait"};
}

}  // namespace

Result<User> find_user(const std::vector<User>& users, const std::string& name) {
  const auto found = std::ranges::find(users, name, &User::name);
  if (found == users.end()) return Error{Errc::not_found, "there is no user \"" + name + '"'};
  return *found;
}

Result<std::string> send_user_change(UserChannel& channel, const rpc::Control& command) {
  const auto before = find_user(channel.users(), command.user.name);
  if (before) {
    if (const auto works = check_new_token_works(command, *before, unix_seconds()); !works)
      return works.error();
  }
  // The users may be out of date, so the command is sent even for one that they lack.
  auto answer = channel.send(command);
  if (answer && !before && command.action == rpc::ControlAction::remove_user) return before.error();
  return answer;
}

Warnings confirm_user_change(UserChannel& channel, const rpc::Control& command) {
  const User& given = command.user;
  const auto before = find_user(channel.users(), given.name);
  Warnings warnings;
  if (before && command.action == rpc::ControlAction::revoke)
    warn_of_idle_revocation(*before, given, warnings);
  if (before && command.action == rpc::ControlAction::grant && before->role == UserRole::admin &&
      given.role != UserRole::admin) {
    warnings.push_back(
        {"still_admin",
         "user " + given.name + " is still an admin and may do everything, until you revoke that role"});
  }
  for (const std::string& prefix : writable_read_grants(before ? *before : User{}, command)) {
    warnings.push_back({"read_grant_is_writable", "the read grant on " + quota_subject(prefix) +
                                                      " restricts nothing: user " + given.name +
                                                      " may also write there. Grants only add rights"});
  }
  if (const auto nodes = channel.unconfirmed_nodes(command); !nodes.empty())
    warnings.push_back(unconfirmed_user_change(nodes));
  return warnings;
}

Result<Outcome> change_user(UserChannel& channel, const rpc::Control& command, bool if_exists) {
  auto answer = send_user_change(channel, command);
  if (!answer) return answer.error();
  Warnings warnings = confirm_user_change(channel, command);
  // A misspelled prefix leaves the access in place. The other rights are revoked first, because that may be
  // urgent.
  const auto idle =
      std::ranges::find_if(warnings, [](const Warning& one) { return one.code == kNoSuchGrant; });
  if (idle != warnings.end() && !if_exists &&
      keeps_a_grant(*find_user(channel.users(), command.user.name), command.user)) {
    return Error{Errc::not_found,
                 idle->message +
                     ", and keeps the grants that were not named. Correct the prefix, or use "
                     "--if-exists (over HTTP, if-exists=true)"};
  }
  return Outcome{std::move(*answer), std::move(warnings)};
}

}  // namespace dkv::admin
