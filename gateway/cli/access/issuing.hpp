// Creates a credentials folder and the folders of nodes. Each function returns instructions for the operator.
// Errors are bad_request.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/access/credentials_folder.hpp"
#include "topology/topology.hpp"

namespace dkv::cli {

struct NewCredentials {
  std::string token_file;  // empty: make the first token
  std::string ca_file;     // with the operator's own certificates; empty: the system's CAs
  CertificateSource certificates;
  std::vector<std::string> hosts;  // further names for the certificates; may be wildcards
};

/// Refuses a folder that already has any of the files. Checks all input before it writes anything. Without
/// a topology, makes one node folder for all nodes to share.
Result<std::string> create_credentials(const Path& path, const Topology* topology,
                                       const NewCredentials& wanted);

/// Creates the node's folder, or renews its certificate with `more_hosts` added to its names.
Result<std::string> issue_node(const CredentialsFolder& folder, const std::string& node,
                               const std::vector<std::string>& more_hosts, const CertificateSource& source);

}  // namespace dkv::cli
