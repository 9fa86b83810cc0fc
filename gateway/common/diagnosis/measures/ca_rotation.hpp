// Tells from the nodes' certificates how far a rotation of the CA has come. Does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// Names of nodes that answer. Both lists are empty unless some node still has to switch.
struct CaRotation {
  std::vector<std::string> switched;  // their certificates are from the new CA
  std::vector<std::string> unswitched;
};

/// `ca_pem` is what the caller trusts, before, during or after the rotation. `now` is a Unix time.
///
/// Before the first node has switched, only a new CA that `distrikv credentials` has made is noticed. Any
/// other unused CA may be a permanent part of the operator's bundle.
CaRotation find_ca_rotation(const ClusterView& view, const std::string& ca_pem, std::int64_t now);

}  // namespace dkv
