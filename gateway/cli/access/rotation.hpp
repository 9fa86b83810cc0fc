// Replaces the CA or the node key of a credentials folder in three steps, between which the operator copies
// files. Each function returns instructions for the operator. Errors are bad_request.
//
// From `add` to the end of `drop`, the new CA or key is also kept in a file named next-*. Everything else is
// derived from the files in use, so repeating an interrupted step completes it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gateway/cli/access/credentials_folder.hpp"

namespace dkv::cli {

enum class RotationStep : std::uint8_t {
  add,        ///< trust the new one too
  switch_to,  ///< use the new one
  drop,       ///< trust only the new one
  cancel,     ///< undo `add`
};

/// `ca_file`: for `add`, the operator's own new CA; empty: make one. `source`: for `switch_to`.
Result<std::string> rotate_ca(const CredentialsFolder& folder, RotationStep step, const std::string& ca_file,
                              const CertificateSource& source);

Result<std::string> rotate_node_key(const CredentialsFolder& folder, RotationStep step);

/// Gives credentials files that are kept elsewhere the folder's CA and public node keys.
Result<std::string> refresh_client_files(const CredentialsFolder& folder,
                                         const std::vector<std::string>& paths);

}  // namespace dkv::cli
