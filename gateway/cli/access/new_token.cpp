#include "gateway/cli/access/new_token.hpp"

#include <cstdio>
#include <sys/stat.h>
#include <unistd.h>

#include "gateway/cli/access/credentials_folder.hpp"
#include "gateway/cli/access/token_copies.hpp"
#include "gateway/cli/access/user_registry.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "topology/access/pem.hpp"
#include "topology/access/token_expiry.hpp"

namespace dkv::cli {

namespace {

bool is_rotation(const rpc::Control& command) { return command.action == rpc::ControlAction::rotate_token; }

/// After these the command has had no effect, and will have none.
bool is_refusal(const Error& error) {
  return error.code == Errc::bad_request || error.code == Errc::forbidden ||
         error.code == Errc::unauthenticated;
}

std::string done_message(const rpc::Control& command) {
  return (is_rotation(command) ? "replaced the token of user " : "added user ") + command.user.name;
}

/// The end of the message after the command. Empty if the new token never expires.
std::string expiry_note(const UserRegistry& registry, const rpc::Control& command) {
  const auto before = registry.find(command.user.name);
  const std::uint64_t stored = before ? before->expires_at_s : 0;
  // A repeated `user add` changes nothing.
  const std::uint64_t time = before && !is_rotation(command) ? stored : expiry_after(command, stored);
  return time == 0 ? "" : "; the token expires at " + expiry_text(time);
}

Result<int> print_token(const GlobalOptions& options, rpc::Control command) {
  auto registry = UserRegistry::open(options);
  if (!registry) return registry.error();
  const std::string token = new_token();
  set_token(command.user, token);
  if (const auto allowed = registry->rehearse(command); !allowed) return allowed.error();
  print_answer(options.json, {{"user", command.user.name}, {"token", token}}, token);
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
    return report({Errc::io_error, "the token could not be printed, so nothing was changed"}, false);
  const auto changed = registry->change(command);
  if (!changed) {
    const char* advice = is_refusal(changed.error()) ? ". The printed token is not valid"
                                                     : ". Keep the printed token: it may be in effect";
    return report({changed.error().code, changed.error().message + advice}, false);
  }
  print_remarks(*changed);
  std::fprintf(stderr, "%s; the token is shown only once%s\n", done_message(command).c_str(),
               expiry_note(*registry, command).c_str());
  if (const auto before = registry->find(command.user.name); before && is_rotation(command))
    warn_of_stale_copies({before->name, before->token_hash, token}, {credentials_path(options)});
  return kOk;
}

/// The credentials file that a command writes, and its pending version.
class TokenFile {
 public:
  TokenFile(const GlobalOptions& options, rpc::Control command, const Path& path)
      : options_(options),
        command_(std::move(command)),
        path_(path),
        pending_(link_target(path) += '.' + command_.user.name + ".pending") {}

  Result<admin::Outcome> issue() {
    if (auto prepared = prepare(); !prepared) return prepared.error();
    Result<UserRegistry> changed = change_as(options_);
    // An admin that has replaced its own token is refused with the old one.
    if (!changed && is_staged_ && is_rotation(command_) &&
        (changed.error().code == Errc::unknown_outcome || changed.error().code == Errc::unauthenticated)) {
      GlobalOptions with_new_token = options_;
      with_new_token.credentials = pending_.string();
      if (auto repeated = change_as(with_new_token)) changed = std::move(repeated);
    }
    if (!changed) return give_up(changed.error());
    if (const auto moved = move_into_place(pending_, path_); !moved)
      return Error{Errc::io_error,
                   moved.error().message + ". The new credentials are in " + pending_.string()};
    if (credentials_.allow_open)
      warn(path_.string() + " also accepts open nodes: remove allow_open once the cluster is secure");
    std::string message =
        done_message(command_) + "; its credentials are in " + path_.string() + expiry_note_;
    if (is_rotation(command_)) {
      const ReplacedToken replaced{command_.user.name, old_hash_, credentials_.token};
      for (const Path& copy : update_copies(replaced, path_)) message += "\nalso updated " + copy.string();
      warn_of_stale_copies(replaced, {path_, credentials_path(options_)});
    }
    // This can take seconds, and running clients wait only one for the new file.
    return admin::Outcome{message, admin::confirm_user_change(*changed, command_)};
  }

 private:
  /// Chooses the token, and takes the other fields from the credentials in use.
  Result<void> prepare() {
    if (credentials_path(options_).empty())
      return Error{Errc::bad_request,
                   "--out needs --credentials, from which it copies the CA and the node keys"};
    auto in_use = read_client_credentials(credentials_path(options_));
    if (!in_use) return in_use.error();
    // Without the field, the new file would trust the system's CAs.
    if (!in_use->ca_pem.empty() && pem::only_certificates(in_use->ca_pem).empty())
      return file_error(credentials_path(options_), "\"ca\" holds no certificate in PEM format");
    credentials_ = std::move(*in_use);
    credentials_.allow_open |= options_.allow_open;
    if (auto read = read_replaced_file(); !read) return read;
    credentials_.token = new_token();
    if (is_present(pending_)) {
      if (auto resumed = resume(); !resumed) return resumed;
    }
    set_token(command_.user, credentials_.token);
    return {};
  }

  Result<void> read_replaced_file() {
    std::error_code failure;
    if (!is_present(path_)) return {};
    if (!std::filesystem::is_regular_file(path_, failure))
      return file_error(path_, "it is not a regular file");
    if (std::filesystem::is_empty(path_, failure)) return {};
    const auto old = read_client_credentials(path_);
    if (!old) return file_error(path_, "it is not a credentials file. Delete it, or choose another --out");
    has_other_keys_ = !share_a_key(old->server_keys, credentials_.server_keys);
    credentials_.allow_open = old->allow_open;
    replaced_hash_ = old_hash_ = hash_token(old->token);
    return {};
  }

  Result<void> resume() {
    // Somebody else who can write to the folder must not be able to choose the token.
    struct stat status {};
    if (::lstat(pending_.c_str(), &status) != 0 || !S_ISREG(status.st_mode) || status.st_uid != ::geteuid() ||
        (status.st_mode & (S_IRWXG | S_IRWXO)) != 0)
      return file_error(pending_, "it is not a private file of yours. Delete it, or choose another --out");
    const auto earlier = read_client_credentials(pending_);
    if (!earlier) return file_error(pending_, "it is incomplete. Delete it and try again");
    if (hash_token(earlier->token) == replaced_hash_) {  // it was copied into place by hand
      ::unlink(pending_.c_str());
      return {};
    }
    warn("finishing an interrupted command, with its token from " + pending_.string());
    credentials_.token = earlier->token;
    is_staged_ = is_resumed_ = true;
    return {};
  }

  Result<UserRegistry> change_as(const GlobalOptions& caller) {
    auto registry = UserRegistry::open(caller);
    if (!registry) return registry.error();
    if (auto allowed = registry->rehearse(command_); !allowed) return allowed.error();
    for (const User& user : registry->users()) {
      if (user.token_hash.empty() || user.token_hash == command_.user.token_hash) continue;
      if (user.name == command_.user.name) {
        old_hash_ = user.token_hash;
      } else if (user.token_hash == replaced_hash_) {
        return file_error(path_, "it holds the token of user " + user.name + ". Choose another --out");
      }
    }
    if (!is_staged_) {
      // A file that has missed a rotation of the node key is still known by its token.
      const auto user = registry->find(command_.user.name);
      if (has_other_keys_ && !(user && user->token_hash == replaced_hash_))
        return file_error(path_,
                          "it has neither this cluster's node keys nor a valid token, so it is outdated or "
                          "another cluster's. Delete it, or choose another --out");
      if (auto staged = create_private_file(pending_, format_client_credentials(credentials_)); !staged)
        return staged.error();
      is_staged_ = true;
    }
    expiry_note_ = expiry_note(*registry, command_);
    if (const auto sent = admin::send_user_change(*registry, command_); !sent) return sent.error();
    return registry;
  }

  Error give_up(const Error& error) const {
    if (!is_staged_) return error;
    if (!is_resumed_ && is_refusal(error)) {
      ::unlink(pending_.c_str());
      return error;
    }
    return {error.code, error.message + ". The new token may be in effect, and is kept in " +
                            pending_.string() + ". Run the same command again to finish"};
  }

  const GlobalOptions& options_;
  rpc::Control command_;
  const Path path_;
  const Path pending_;
  ClientCredentials credentials_;
  std::string expiry_note_;
  std::string replaced_hash_;    // of the token that the file holds now
  std::string old_hash_;         // of the user's token before the command
  bool has_other_keys_ = false;  // the file's node keys are not the cluster's
  bool is_staged_ = false;       // the pending file exists
  bool is_resumed_ = false;      // an earlier run created it
};

}  // namespace

Result<int> issue_token(const GlobalOptions& options, rpc::Control command, const std::string& out) {
  if (out.empty()) return print_token(options, std::move(command));
  const std::string user = command.user.name;
  const auto outcome = TokenFile(options, std::move(command), out).issue();
  if (!outcome) return outcome.error();
  return print_outcome(*outcome, options.json, {{"user", user}, {"file", out}});
}

}  // namespace dkv::cli
