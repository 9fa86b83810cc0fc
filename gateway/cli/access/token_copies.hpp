// Other files that hold a token which has just been replaced. They are found by name, beside a credentials
// file: USER.token, the curl configuration USER.curl of scripts/run-multi, and nodes/*/admin.hash.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/access/private_file.hpp"

namespace dkv::cli {

struct ReplacedToken {
  std::string user;
  std::string old_hash;  // empty: unknown
  std::string token;
};

/// Writes the new token to the copies of the old one beside `credentials_file`, and returns their paths.
/// Warns if that fails.
std::vector<Path> update_copies(const ReplacedToken& replaced, const Path& credentials_file);

/// Warns of each of these credentials files that holds the old token, and of each USER.token beside one that
/// lacks the new token.
void warn_of_stale_copies(const ReplacedToken& replaced, const std::vector<Path>& credentials_files);

}  // namespace dkv::cli
