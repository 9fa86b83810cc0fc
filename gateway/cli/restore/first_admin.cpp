#include "gateway/cli/restore/first_admin.hpp"

#include <algorithm>
#include <fmt/core.h>

#include "gateway/cli/access/user_registry.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/recovery/backup/folder/admin_tokens.hpp"
#include "messages/try.hpp"
#include "topology/access/credentials.hpp"
#include "topology/access/token_expiry.hpp"

namespace dkv::cli {

namespace {

Result<UserRegistry> open_users_patiently(const RestoreJob& job) {
  GlobalOptions options = job.options;
  options.timeout = job.patience;
  return UserRegistry::open(options);
}

}  // namespace

Result<std::optional<RevokedFirstAdmin>> RevokedFirstAdmin::find(const RestoreJob& job, const Topology& saved,
                                                                 std::uint64_t point) {
  std::optional<RevokedFirstAdmin> found;
  if (saved.users.empty()) return found;
  const auto registry = open_users_patiently(job);
  // An open cluster has no tokens, and a caller that is no admin can only make a dry run.
  if (!registry && registry.error().code != Errc::bad_request && registry.error().code != Errc::forbidden)
    return registry.error();
  const auto present = registry ? registry->find(kFirstAdminName) : registry.error();
  if (!present) return found;

  const auto admin = std::ranges::find(saved.users, kFirstAdminName, &User::name);
  const bool is_admin = admin != saved.users.end() && admin->role == UserRole::admin;
  if (admin != saved.users.end() && admin->token_hash == present->token_hash && admin->role >= present->role)
    return found;
  DKV_TRY(const auto known, backup::AdminTokens::read(job.settings.folder, point));
  if (!known.contains(present->token_hash)) return found;
  found = RevokedFirstAdmin();
  found->token_hash_ = present->token_hash;
  if (is_admin) found->successor_ = *admin;
  return found;
}

std::string RevokedFirstAdmin::describe() const {
  if (!successor_) {
    return fmt::format(
        "user {} had been removed from the backup's cluster, or had lost its role, so the restore removes "
        "it. Afterwards, use the credentials file of another admin",
        kFirstAdminName);
  }
  return fmt::format(
      "this cluster's token of user {0} had been replaced in the backup's cluster, so the restore replaces "
      "it too. Afterwards, use the credentials file from the last `distrikv user rotate {0}`. If that is "
      "lost, rotate the token again, with a node's folder as --credentials",
      kFirstAdminName);
}

Result<void> RevokedFirstAdmin::revoke(const RestoreJob& job) const {
  rpc::Control command{};
  command.action = successor_ ? rpc::ControlAction::rotate_token : rpc::ControlAction::remove_user;
  command.user.name = kFirstAdminName;
  if (successor_) {
    command.user.token_hash = successor_->token_hash;
    command.user.public_key = successor_->public_key;
    set_expiry(command, successor_->expires_at_s);
  }
  DKV_TRY(auto registry, open_users_patiently(job));
  const auto changed = registry.change(command);
  if (changed) print_remarks(*changed);
  return changed || is_revoked(job) ? Result<void>() : changed.error();
}

/// A caller that revokes its own token may be refused before it has the answer.
bool RevokedFirstAdmin::is_revoked(const RestoreJob& job) const {
  const auto registry = UserRegistry::open(job.options);
  if (!registry) return registry.error().code == Errc::unauthenticated;
  return !std::ranges::contains(registry->users(), token_hash_, &User::token_hash);
}

}  // namespace dkv::cli
