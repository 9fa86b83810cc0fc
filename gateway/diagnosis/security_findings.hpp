// What `status` says about certificates and open ports. Does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gateway/diagnosis/cluster_view.hpp"

namespace dkv {

/// Each text is one line for an operator.
struct SecurityFindings {
  std::vector<std::string> problems;  // with certificates and credential files
  std::vector<std::string> warnings;  // what is open; the cluster is healthy nevertheless
  std::string summary;                // empty for a cluster without certificates
};

/// `ca_pem`: what the caller trusts, or empty. `ca_node`: the node whose file that is; empty: it is from a
/// user's credentials. `now` is a Unix time.
SecurityFindings inspect_security(const ClusterView& view, const std::string& ca_pem, std::int64_t now,
                                  const std::string& ca_node = {});

}  // namespace dkv
