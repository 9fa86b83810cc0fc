#include "gateway/server/http/admin/users.hpp"

#include <algorithm>

#include "gateway/common/json/cluster_json.hpp"
#include "gateway/server/http/admin/node_channel.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/text/expiry_text.hpp"
#include "messages/try.hpp"
#include "topology/access/token_expiry.hpp"

namespace dkv::http {

namespace {

using rpc::ControlAction;

struct UserCommand {
  rpc::Control control;
  std::string token;       // of a new or rotated user
  bool if_exists = false;  // of a revocation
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
  const auto added = revokes ? one.add(parameter, {"role", "prefix", "all-prefixes", "write", "write-all"})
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
      const std::string all = revokes && access == Access::read ? "all-prefixes" : std::string(name) + "-all";
      return Error{Errc::bad_request,
                   std::string("the parameter '") + name + "' is empty; for all keys, use " + all + "=true"};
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
Result<void> read_rights(std::string_view query, Parameters& single, rpc::Control& command) {
  User& user = command.user;
  const bool revokes = command.action == ControlAction::revoke;
  while (!query.empty()) {
    const std::string_view parameter = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(parameter.size() + 1, query.size()));
    auto read = command.action == ControlAction::add_user && has_parameter(parameter, "expires")
                    ? read_token_expiry(parameter, single, command)
                : revokes && has_parameter(parameter, "if-exists") ? single.add(parameter, {"if-exists"})
                                                                   : read_right(parameter, revokes, user);
    if (!read) return read;
    if (user.grants.size() > kMaxGrants)
      return Error{Errc::bad_request, "a user can have at most " + std::to_string(kMaxGrants) + " grants"};
  }
  // Reads come first, as in the CLI's command, so that both have the same audit line.
  std::stable_partition(user.grants.begin(), user.grants.end(),
                        [](const Grant& grant) { return grant.access == Access::read; });
  if (command.action != ControlAction::add_user && !admin::names_rights(user))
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
                        : read_rights(target.query, parameters, command.control);
  if (!read) return read.error();
  DKV_TRY(command.if_exists, read_confirmation(parameters, "if-exists"));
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
  const auto user = admin::find_user(*users, name);
  return user ? json_answer(user_json(*user)) : answer_to(user.error());
}

Answer handle_change_user(const Context& context, const Request& request, const Target& target) {
  const auto command = read_user_command(request, target);
  if (!command) return answer_to(command.error());
  auto users = context.backend.users();
  if (!users) return answer_to(users.error());
  NodeChannel channel(context, std::move(*users));
  const auto outcome = admin::change_user(channel, command->control, command->if_exists);
  if (!outcome) return user_failure(*command, outcome.error());
  if (command->token.empty()) return outcome_answer(outcome);
  std::vector<std::string> messages;
  messages.reserve(outcome->warnings.size());
  for (const admin::Warning& warning : outcome->warnings) messages.push_back(warning.message);
  Answer answer = json_answer(token_json(command->control.user.name, command->token, nullptr, messages));
  add_warning_codes(outcome->warnings, answer);
  if (command->control.action == ControlAction::add_user) answer.status = 201;
  return answer;
}

}  // namespace dkv::http
