#include "gateway/http/admin/users.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "gateway/admin/user_rules.hpp"
#include "gateway/http/admin/ask_node.hpp"
#include "gateway/http/kv/scan.hpp"
#include "gateway/json/json.hpp"
#include "gateway/text/expiry_text.hpp"
#include "topology/access/token_expiry.hpp"
#include "topology/plan/user_plan.hpp"

namespace dkv::http {

namespace {

using rpc::ControlAction;

struct UserCommand {
  rpc::Control control;
  std::string token;  // of a new or rotated user
};

Result<ControlAction> user_action(std::string_view method, std::string_view suffix) {
  if (suffix.empty()) return method == "DELETE" ? ControlAction::remove_user : ControlAction::add_user;
  if (method == "POST" && suffix == "/grant") return ControlAction::grant;
  if (method == "POST" && suffix == "/revoke") return ControlAction::revoke;
  if (method == "POST" && suffix == "/rotate") return ControlAction::rotate_token;
  return Error{Errc::bad_request,
               "use POST or DELETE /v1/users/NAME, or POST to its /grant, /revoke or /rotate"};
}

/// Adds one parameter of the query to `user`.
Result<void> read_right(std::string_view parameter, bool revokes, User& user) {
  Parameters one;
  const auto added = revokes ? one.add(parameter, {"role", "prefix", "all-prefixes"})
                             : one.add(parameter, {"role", "read", "write", "read-all", "write-all"});
  if (!added) return added.error();
  if (const std::string* name = one.find("role")) {
    const auto role = parse_role(*name);
    if (!role || user.role != UserRole::user)
      return Error{Errc::bad_request, "give the parameter 'role' once, as user, monitor or admin"};
    user.role = *role;
  }
  const auto access = one.find("write") || one.find("write-all") ? Access::write : Access::read;
  for (const char* name : {"read", "write", "prefix"}) {
    const std::string* prefix = one.find(name);
    if (prefix == nullptr) continue;
    // An unset shell variable must not stand for every key.
    if (prefix->empty()) {
      return Error{Errc::bad_request, std::string("the parameter '") + name +
                                          "' is empty; for all keys, use " +
                                          (revokes ? "all-prefixes" : std::string(name) + "-all") + "=true"};
    }
    user.grants.push_back({*prefix, access});
  }
  for (const char* name : {"read-all", "write-all", "all-prefixes"}) {
    const auto is_set = read_confirmation(one, name);
    if (!is_set) return is_set.error();
    if (*is_set) user.grants.push_back({"", access});
  }
  return {};
}

/// Takes a query whose only parameter may be `expires`.
Result<void> read_token_expiry(std::string_view query, Parameters& parameters, rpc::Control& command) {
  if (auto added = parameters.add(query, {"expires"}); !added) return added;
  const std::string* text = parameters.find("expires");
  if (text == nullptr) return {};
  const auto time = read_expiry(*text, unix_seconds());
  if (!time) return Error{Errc::bad_request, "the parameter 'expires': " + time.error().message};
  set_expiry(command, *time);
  return {};
}

/// Unlike in other queries, the parameters that give rights may repeat.
Result<void> read_rights(std::string_view query, rpc::Control& command) {
  User& user = command.user;
  Parameters single;
  while (!query.empty()) {
    const std::string_view parameter = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(parameter.size() + 1, query.size()));
    auto read = command.action == ControlAction::add_user && has_parameter(parameter, "expires")
                    ? read_token_expiry(parameter, single, command)
                    : read_right(parameter, command.action == ControlAction::revoke, user);
    if (!read) return read;
    if (user.grants.size() > kMaxGrants)
      return Error{Errc::bad_request, "a user can have at most " + std::to_string(kMaxGrants) + " grants"};
  }
  // Of two grants on one prefix the last counts, and that must be the write.
  std::stable_partition(user.grants.begin(), user.grants.end(),
                        [](const Grant& grant) { return grant.access == Access::read; });
  if (command.action != ControlAction::add_user && !names_rights(user))
    return Error{Errc::bad_request, "name at least one prefix, or the role monitor or admin"};
  return {};
}

/// A given token must look like a new one, so that a form sent by mistake does not become a guessable token.
Result<std::string> token_for(std::string_view body) {
  std::string fresh = new_token();
  if (body.empty()) return fresh;
  const std::string_view given = body.substr(0, body.find_last_not_of("\r\n") + 1);
  const std::string prefix = fresh.substr(0, fresh.find('_') + 1);
  if (given.size() == fresh.size() && given.starts_with(prefix) &&
      !from_hex(given.substr(prefix.size())).empty())
    return std::string(given);
  return Error{Errc::bad_request, "the body must be empty, or the token of an earlier attempt"};
}

Result<UserCommand> read_user_command(const Request& request, const Target& target) {
  const std::string_view path = target.path.substr(kUserPrefix.size());
  const std::string_view name = path.substr(0, path.find('/'));
  const auto action = user_action(request.method, path.substr(name.size()));
  if (!action) return action.error();
  UserCommand command;
  command.control.action = *action;
  command.control.user.name = name;
  Parameters parameters;
  const auto read = *action == ControlAction::remove_user ? expect_no_parameters(target)
                    : *action == ControlAction::rotate_token
                        ? read_token_expiry(target.query, parameters, command.control)
                        : read_rights(target.query, command.control);
  if (!read) return read.error();
  if (*action != ControlAction::add_user && *action != ControlAction::rotate_token) {
    if (!request.body.empty()) return no_body_expected();
    return command;
  }
  auto token = token_for(request.body);
  if (!token) return token.error();
  command.token = std::move(*token);
  set_token(command.control.user, command.token);
  return command;
}

/// The nodes that get no topology changes, as far as this one can tell.
std::vector<std::string> cut_off_nodes(const Context& context) {
  const auto report = context.backend.cluster_report();
  if (!report) return {};
  std::vector<std::string> names;
  for (const auto& node : nlohmann::json::parse(*report).value("nodes", nlohmann::json::array())) {
    if (!node.contains("status") || node["status"].value("isolated", false))
      names.push_back(node.value("name", ""));
  }
  return names;
}

std::vector<std::string> user_warnings(const Context& context, const rpc::Control& command,
                                       const Result<User>& before) {
  const auto matches = [&](const Grant& revoked) { return has_grant_under(*before, revoked.prefix); };
  std::vector<std::string> warnings;
  if (before && command.action == ControlAction::revoke && !std::ranges::all_of(command.user.grants, matches))
    warnings.emplace_back("a prefix matched none of the user's grants");
  if (!writable_read_grants(before ? *before : User{}, command).empty())
    warnings.emplace_back(
        "a read grant restricts nothing: the user may also write there. Grants only add rights");
  if (const auto nodes = cut_off_nodes(context); !nodes.empty())
    warnings.push_back(unconfirmed_user_change(nodes));
  return warnings;
}

Answer user_failure(const UserCommand& command, const Error& error) {
  const std::string& name = command.control.user.name;
  Answer answer = answer_to(error);
  // The change may still take effect, and then this is the only copy of the token.
  if (answer.status >= 500 && !command.token.empty()) answer.body = token_json(name, command.token, &error);
  return answer;
}

}  // namespace

Answer handle_show_users(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto users = context.backend.users();
  if (!users) return answer_to(users.error());
  if (!target.path.starts_with(kUserPrefix)) return json_answer(users_json(*users));
  const std::string name(target.path.substr(kUserPrefix.size()));
  const auto user = find_user(*users, name);
  return user ? json_answer(user_json(*user)) : answer_to(user.error());
}

Answer handle_change_user(const Context& context, const Request& request, const Target& target) {
  const auto command = read_user_command(request, target);
  if (!command) return answer_to(command.error());
  const auto before = context.backend.users();
  if (!before) return answer_to(before.error());
  const std::string& name = command->control.user.name;
  const auto user = find_user(*before, name);
  if (user) {
    if (const auto works = check_new_token_works(command->control, *user, unix_seconds()); !works)
      return answer_to(works.error());
  }
  // This node's users may be outdated, so the command is sent even for a user that it does not know.
  const auto done = send_command(context, command->control);
  if (!done) return user_failure(*command, done.error());
  const ControlAction action = command->control.action;
  if (action == ControlAction::remove_user && !user) return answer_to(user.error());
  const auto warnings = user_warnings(context, command->control, user);
  if (command->token.empty()) {
    std::string text = done->text + '\n';
    for (const std::string& warning : warnings) text += "warning: " + warning + '\n';
    return plain(200, text);
  }
  Answer answer = json_answer(token_json(name, command->token, nullptr, warnings));
  if (action == ControlAction::add_user) answer.status = 201;
  return answer;
}

}  // namespace dkv::http
