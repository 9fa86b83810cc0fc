// `distrikv user`: the users of a secure cluster and their grants.
#include <algorithm>

#include "gateway/cli/access/new_token.hpp"
#include "gateway/cli/access/user_registry.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/common/admin/users.hpp"
#include "gateway/common/json/cluster_json.hpp"
#include "gateway/text/expiry_text.hpp"
#include "topology/access/token_expiry.hpp"
#include "topology/check.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kUserGroup{"user", "Manage the users of a secure cluster"};
constexpr const char* kUserExitCodes =
    "0 success, 2 usage error or rejected command, 3 cluster unavailable or outcome unknown";

Result<std::string> parse_user_name(const std::string& text) {
  if (is_name(text)) return text;
  return Error{Errc::bad_request, "must have 1 to 63 characters of a-z, 0-9 and -, and not start with -"};
}

/// An unset shell variable must not stand for all keys: only `all`, the option `all_option`, does.
Result<void> append_grants(User& user, Access access, const std::vector<std::string>& prefixes, bool all,
                           const std::string& all_option) {
  for (const std::string& prefix : prefixes) {
    if (prefix.empty()) return Error{Errc::bad_request, "a prefix is empty. For all keys, use " + all_option};
    user.grants.push_back({prefix, access});
  }
  if (all) user.grants.push_back({"", access});
  return {};
}

/// What a command line gives. Each command declares some of the fields.
struct UserInput {
  rpc::Control command{};
  std::vector<std::string> read;
  std::vector<std::string> write;
  bool read_all = false;
  bool write_all = false;
  std::vector<std::string> revoked;
  bool revokes_all = false;
  bool if_exists = false;
  std::string out;
  std::optional<std::uint64_t> expires_at_s;  // 0: never
};

void declare_role(Usage& usage, UserInput& input, const char* help) {
  usage.choice("--role", input.command.user.role,
               {{"monitor", UserRole::monitor}, {"admin", UserRole::admin}}, help);
}

void declare_token(Usage& usage, UserInput& input) {
  usage.parsed(
      "--expires", "WHEN", input.expires_at_s,
      [](const std::string& text) { return read_expiry(text, unix_seconds(), /*knows_local_zone=*/true); },
      "When the token stops working: a duration such as 90d, a date such as 2030-03-01 (UTC), or never");
  usage.option("--out", "FILE", input.out, "Write a credentials file instead of printing the token")
      .not_empty();
}

void declare_grants(Usage& usage, UserInput& input) {
  usage.option("--read", "PREFIX", input.read, "Allow reading keys with this prefix (repeatable)");
  usage.option("--write", "PREFIX", input.write,
               "Allow reading and writing keys with this prefix (repeatable)");
  usage.flag("--read-all", input.read_all, "Allow reading all keys");
  usage.flag("--write-all", input.write_all, "Allow reading and writing all keys");
  declare_role(usage, input, "A monitor sees status and metrics; an admin may do everything");
}

void declare_new_user(Usage& usage, UserInput& input) {
  declare_grants(usage, input);
  declare_token(usage, input);
}

void declare_revocation(Usage& usage, UserInput& input) {
  usage.option("--prefix", "PREFIX", input.revoked,
               "Remove all grants that start with this prefix (repeatable)");
  usage.flag("--all-prefixes", input.revokes_all, "Remove all grants");
  usage.option("--write", "PREFIX", input.write,
               "Make all grants that start with this prefix read-only (repeatable)");
  usage.flag("--write-all", input.write_all, "Make all grants read-only");
  usage.flag("--if-exists", input.if_exists, "Succeed even if a prefix matches no grant");
  declare_role(usage, input, "Remove this role");
}

Result<void> complete_grants(UserInput& input) {
  User& user = input.command.user;
  auto added = append_grants(user, Access::read, input.read, input.read_all, "--read-all");
  if (added) added = append_grants(user, Access::write, input.write, input.write_all, "--write-all");
  return added ? append_grants(user, Access::read, input.revoked, input.revokes_all, "--all-prefixes")
               : added;
}

/// Sends the command about an existing user, and prints `message` when it is done.
Result<int> change_user(const GlobalOptions& options, const UserInput& input, const std::string& message) {
  auto registry = UserRegistry::open(options);
  if (!registry) return registry.error();
  auto outcome = registry->change(input.command, input.if_exists);
  if (!outcome) return outcome.error();
  outcome->message = message;
  return print_outcome(*outcome, options.json);
}

Result<int> run_user_command(const GlobalOptions& options, UserInput& input) {
  if (const auto valid = complete_grants(input); !valid) return valid.error();
  if (input.expires_at_s) set_expiry(input.command, *input.expires_at_s);
  const User& user = input.command.user;
  switch (input.command.action) {
    case rpc::ControlAction::grant:
      if (!admin::names_rights(user))
        return Error{Errc::bad_request, "nothing to grant: use --read, --write or --role"};
      return change_user(options, input, "updated user " + user.name);
    case rpc::ControlAction::revoke:
      if (!admin::names_rights(user))
        return Error{Errc::bad_request, "nothing to revoke: use --prefix, --all-prefixes, --write or --role"};
      return change_user(options, input, "user " + user.name + " does not have these rights now");
    case rpc::ControlAction::remove_user:
      return change_user(options, input, "removed user " + user.name);
    default:
      return issue_token(options, input.command, input.out);
  }
}

struct UserKind {
  const char* name;
  rpc::ControlAction action;
  void (*declare)(Usage&, UserInput&);  // may be null
  const char* summary;
  const char* details;
  const char* examples;
};

constexpr UserKind kUserKinds[] = {
    {"add", rpc::ControlAction::add_user, declare_new_user, "Add a user and print its token",
     "The cluster stores only a hash of the token, so it cannot be shown again.",
     "distrikv user add shop --write cart/ --read price/ --out shop.json\n"
     "distrikv user add prometheus --role monitor\n"
     "distrikv user add asha --read-all --expires 90d\n"},
    {"grant", rpc::ControlAction::grant, declare_grants, "Give a user access to prefixes, or a role",
     "A grant only adds rights. To make one read-only, use user revoke --write.",
     "distrikv user grant shop --read stock/\n"},
    {"revoke", rpc::ControlAction::revoke, declare_revocation, "Take grants or a role from a user",
     "The command is rejected if a shorter prefix or the admin role would keep the access.",
     "distrikv user revoke shop --prefix stock/\n"
     "distrikv user revoke shop --write cart/\n"
     "distrikv user revoke asha --role admin\n"},
    {"rotate", rpc::ControlAction::rotate_token, declare_token,
     "Replace a user's token and print the new one",
     "The old token stops working at once. Without --expires, the new one expires when the old one would. To "
     "replace a lost admin token, pass a node's folder to "
     "--credentials.",
     "distrikv user rotate shop --out shop.json\n"
     "distrikv user rotate asha --expires 90d\n"
     "distrikv --credentials secrets/nodes/delhi user rotate admin --out secrets/admin.json\n"},
    {"remove", rpc::ControlAction::remove_user, nullptr, "Remove a user",
     "Its token stops working. The keys that it wrote stay. The last admin cannot be removed.",
     "distrikv user remove shop\n"},
};

/// A command about one user.
class UserCommand final : public Command {
 public:
  explicit UserCommand(const UserKind& kind) : kind_(kind) { input_.command.action = kind.action; }

  Help help() const override {
    return {&kUserGroup, kind_.name, kind_.summary, kind_.details, kind_.examples, kUserExitCodes};
  }

  void declare(Usage& usage) override {
    usage.parsed("NAME", "", input_.command.user.name, parse_user_name, "The user's name").required();
    if (kind_.declare != nullptr) kind_.declare(usage, input_);
  }

  Result<int> run(const GlobalOptions& options) override { return run_user_command(options, input_); }

 private:
  const UserKind& kind_;
  UserInput input_;
};

Cell expiry_cell(const User& user, std::uint64_t now) {
  if (user.expires_at_s == 0) return {"never"};
  return {expiry_text(user.expires_at_s), has_expired(user, now)           ? Tone::bad
                                          : is_due_for_rotation(user, now) ? Tone::warning
                                                                           : Tone::plain};
}

/// One row per grant. The column EXPIRES appears only if a token has an expiry.
void print_users(const std::vector<User>& users, std::uint64_t now) {
  const bool has_expiries =
      std::ranges::any_of(users, [](const User& user) { return user.expires_at_s != 0; });
  std::vector<std::string> headings{"USER", "ROLE", "ACCESS", "PREFIX"};
  if (has_expiries) headings.emplace_back("EXPIRES");
  Table table(std::move(headings));
  for (const User& user : users) {
    const auto add_row = [&](std::string_view access, const std::string& prefix) {
      std::vector<Cell> row{{user.name}, {std::string(name_of(user.role))}, {std::string(access)}, {prefix}};
      if (has_expiries) row.push_back(expiry_cell(user, now));
      table.add(std::move(row));
    };
    if (user.role == UserRole::admin) {
      add_row(name_of(Access::write), "(all keys)");
    } else if (user.grants.empty()) {
      add_row("-", "-");
    }
    for (const Grant& grant : user.grants)
      add_row(name_of(grant.access), grant.prefix.empty() ? "(all keys)" : printable(grant.prefix));
  }
  table.print();
}

class UserListCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kUserGroup,
            .name = "list",
            .summary = "Show all users with their roles, grants and expiries",
            .examples = "distrikv user list --json\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto registry = UserRegistry::open(options);
    if (!registry) return registry.error();
    const std::uint64_t now = unix_seconds();
    if (options.json) {
      print(Json::parse(http::users_json(registry->users())));
    } else {
      print_users(registry->users(), now);
    }
    for (const User& user : registry->users()) {
      if (is_due_for_rotation(user, now)) warn(describe_expiry(user, now));
    }
    return kOk;
  }
};

}  // namespace

void add_user_commands(Commands& commands) {
  for (const UserKind& kind : kUserKinds) {
    commands.push_back(std::make_unique<UserCommand>(kind));
    // The help lists it second.
    if (kind.action == rpc::ControlAction::add_user) add<UserListCommand>(commands);
  }
}

}  // namespace dkv::cli
