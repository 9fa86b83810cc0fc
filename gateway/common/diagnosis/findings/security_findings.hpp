// What `status` says about certificates, tokens and open ports. Does no I/O.
#pragma once

#include <cstdint>
#include <string>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"

namespace dkv {

struct SecurityFindings {
  Findings findings;
  std::string summary;  // empty for a cluster without certificates
};

/// A node's CAs serve only to tell the nodes' certificates apart, because each node checks its own. A user's
/// CAs must also accept them.
enum class CaOwner : std::uint8_t { user, node };

/// `ca_pem`: the CAs that the caller uses, or empty. `now` is a Unix time.
SecurityFindings inspect_security(const ClusterView& view, const std::string& ca_pem, CaOwner owner,
                                  std::int64_t now);

}  // namespace dkv
