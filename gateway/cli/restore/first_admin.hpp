// A rebuilt cluster starts with the admin token in its nodes' admin.hash. If the backup shows that this very
// token was revoked, a full restore revokes it again. Any other token stays: it may be that of a new
// credentials folder, and nobody may have the backup's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/cli/restore/restore_job.hpp"

namespace dkv::cli {

class RevokedFirstAdmin {
 public:
  /// Compares the cluster's first admin with the users of `saved`, the topology of the backup's point with
  /// this number. Empty if its token is to stay. Errors: those of UserRegistry::open() and of the folder.
  static Result<std::optional<RevokedFirstAdmin>> find(const RestoreJob& job, const Topology& saved,
                                                       std::uint64_t point);

  /// What revoke() does, and which credentials work afterwards.
  std::string describe() const;
  /// The job's own credentials may not work afterwards. Errors: those of a user command.
  Result<void> revoke(const RestoreJob& job) const;

 private:
  bool is_revoked(const RestoreJob& job) const;

  std::string token_hash_;
  std::optional<User> successor_;  // empty: the backup has no such admin, so the user is removed
};

}  // namespace dkv::cli
