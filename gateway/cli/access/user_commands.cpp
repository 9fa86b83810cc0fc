// `distrikv user`: the users of a secure cluster and their grants.
#include <algorithm>

#include "gateway/cli/access/new_token.hpp"
#include "gateway/cli/access/user_registry.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/http/json.hpp"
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

Option declare_role(Usage& usage, UserRole& role, const char* help) {
  return usage.choice("--role", role, {{"monitor", UserRole::monitor}, {"admin", UserRole::admin}}, help);
}

void declare_out(Usage& usage, std::string& path) {
  usage.option("--out", "FILE", path, "Write a credentials file instead of printing the token").not_empty();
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

/// The options of `add` and `grant`.
struct GrantOptions {
  std::vector<std::string> read;
  std::vector<std::string> write;
  bool read_all = false;
  bool write_all = false;

  void declare(Usage& usage, User& user) {
    usage.option("--read", "PREFIX", read, "Allow reading keys with this prefix (repeatable)");
    usage.option("--write", "PREFIX", write, "Allow reading and writing keys with this prefix (repeatable)");
    usage.flag("--read-all", read_all, "Allow reading all keys");
    usage.flag("--write-all", write_all, "Allow reading and writing all keys");
    declare_role(usage, user.role, "A monitor sees status and metrics; an admin may do everything");
  }

  /// Writes come last, so that they win on the same prefix.
  Result<void> append_to(User& user) const {
    if (auto added = append_grants(user, Access::read, read, read_all, "--read-all"); !added) return added;
    return append_grants(user, Access::write, write, write_all, "--write-all");
  }
};

/// A command about one user.
class UserCommand : public Command {
 public:
  void declare(Usage& usage) final {
    usage.parsed("NAME", "", command_.user.name, parse_user_name, "The user's name").required();
    declare_options(usage);
  }

 protected:
  explicit UserCommand(rpc::ControlAction action) { command_.action = action; }
  rpc::Control& command() { return command_; }
  User& user() { return command_.user; }

  /// Sends the command about an existing user, and prints `message` when it is done.
  Result<int> change(const GlobalOptions& options, const std::string& message) {
    auto registry = UserRegistry::open(options);
    if (!registry) return registry.error();
    const auto before = registry->find(user().name);
    if (!before) return before.error();
    if (const auto changed = registry->change(command_); !changed) return changed.error();
    warn_of_surprises(*before);
    return print_message(message, options.json);
  }

 private:
  virtual void declare_options(Usage& /*usage*/) {}
  virtual void warn_of_surprises(const User& /*before*/) {}

  rpc::Control command_{};
};

class UserAddCommand final : public UserCommand {
 public:
  UserAddCommand() : UserCommand(rpc::ControlAction::add_user) {}

  Help help() const override {
    return {.group = &kUserGroup,
            .name = "add",
            .summary = "Add a user and print its token",
            .details = "The cluster stores only a hash of the token, so it cannot be shown again.",
            .examples =
                "distrikv user add shop --write cart/ --read price/ --out shop.json\n"
                "distrikv user add prometheus --role monitor\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto valid = grants_.append_to(user()); !valid) return valid.error();
    return issue_token(options, command(), out_);
  }

 private:
  void declare_options(Usage& usage) override {
    grants_.declare(usage, user());
    declare_out(usage, out_);
  }

  GrantOptions grants_;
  std::string out_;
};

/// One row per grant.
void print_users(const std::vector<User>& users) {
  Table table({"USER", "ROLE", "ACCESS", "PREFIX"});
  for (const User& user : users) {
    const auto add_row = [&](std::string_view access, const std::string& prefix) {
      table.add({{user.name}, {std::string(name_of(user.role))}, {std::string(access)}, {prefix}});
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
            .summary = "Show all users with their roles and grants",
            .examples = "distrikv user list --json\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto registry = UserRegistry::open(options);
    if (!registry) return registry.error();
    if (options.json) {
      print(Json::parse(http::users_json(registry->users())));
    } else {
      print_users(registry->users());
    }
    return kOk;
  }
};

class UserGrantCommand final : public UserCommand {
 public:
  UserGrantCommand() : UserCommand(rpc::ControlAction::grant) {}

  Help help() const override {
    return {.group = &kUserGroup,
            .name = "grant",
            .summary = "Give a user access to prefixes, or a role",
            .details = "A grant replaces an earlier one on the same prefix.",
            .examples = "distrikv user grant shop --read stock/\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto valid = grants_.append_to(user()); !valid) return valid.error();
    if (user().grants.empty() && user().role == UserRole::user)
      return Error{Errc::bad_request, "nothing to grant: use --read, --write or --role"};
    return change(options, "updated user " + user().name);
  }

 private:
  void declare_options(Usage& usage) override { grants_.declare(usage, user()); }

  void warn_of_surprises(const User& before) override {
    if (before.role == UserRole::admin && user().role != UserRole::admin)
      warn("user " + before.name + " is still an admin and may do everything, until you revoke that role");
  }

  GrantOptions grants_;
};

class UserRevokeCommand final : public UserCommand {
 public:
  UserRevokeCommand() : UserCommand(rpc::ControlAction::revoke) {}

  Help help() const override {
    return {.group = &kUserGroup,
            .name = "revoke",
            .summary = "Take grants or a role from a user",
            .details = "The command is rejected if a shorter prefix or the admin role would keep the access.",
            .examples =
                "distrikv user revoke shop --prefix stock/\n"
                "distrikv user revoke asha --role admin\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto valid = append_grants(user(), Access::read, prefixes_, all_, "--all-prefixes"); !valid)
      return valid.error();
    if (user().grants.empty() && user().role == UserRole::user)
      return Error{Errc::bad_request, "nothing to revoke: use --prefix, --all-prefixes or --role"};
    return change(options, "user " + user().name + " does not have these rights now");
  }

 private:
  void declare_options(Usage& usage) override {
    usage.option("--prefix", "PREFIX", prefixes_,
                 "Remove all grants that start with this prefix (repeatable)");
    usage.flag("--all-prefixes", all_, "Remove all grants");
    declare_role(usage, user().role, "Remove this role");
  }

  /// A misspelt prefix would leave the access in place.
  void warn_of_surprises(const User& before) override {
    for (const std::string& prefix : prefixes_) {
      const auto matches = [&](const Grant& grant) { return grant.prefix.starts_with(prefix); };
      if (std::none_of(before.grants.begin(), before.grants.end(), matches))
        warn("user " + before.name + " had no grant that starts with " + printable(prefix));
    }
    if (user().role > before.role)
      warn("user " + before.name + " did not have the role " + std::string(name_of(user().role)));
  }

  std::vector<std::string> prefixes_;
  bool all_ = false;
};

class UserRotateCommand final : public UserCommand {
 public:
  UserRotateCommand() : UserCommand(rpc::ControlAction::rotate_token) {}

  Help help() const override {
    return {.group = &kUserGroup,
            .name = "rotate",
            .summary = "Replace a user's token and print the new one",
            .details =
                "The old token stops working at once. To replace a lost admin token, pass a node's folder to "
                "--credentials.",
            .examples =
                "distrikv user rotate shop --out shop.json\n"
                "distrikv --credentials secrets/nodes/delhi user rotate admin --out secrets/admin.json\n",
            .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override { return issue_token(options, command(), out_); }

 private:
  void declare_options(Usage& usage) override { declare_out(usage, out_); }

  std::string out_;
};

class UserRemoveCommand final : public UserCommand {
 public:
  UserRemoveCommand() : UserCommand(rpc::ControlAction::remove_user) {}

  Help help() const override {
    return {
        .group = &kUserGroup,
        .name = "remove",
        .summary = "Remove a user",
        .details = "Its token stops working. The keys that it wrote stay. The last admin cannot be removed.",
        .examples = "distrikv user remove shop\n",
        .exit_codes = kUserExitCodes};
  }

  Result<int> run(const GlobalOptions& options) override {
    return change(options, "removed user " + user().name);
  }
};

}  // namespace

void add_user_commands(Commands& commands) {
  add<UserAddCommand, UserListCommand, UserGrantCommand, UserRevokeCommand, UserRotateCommand,
      UserRemoveCommand>(commands);
}

}  // namespace dkv::cli
