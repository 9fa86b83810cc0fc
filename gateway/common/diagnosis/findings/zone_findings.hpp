// What `status` says about copies and keepers that share a zone. Does no I/O.
#pragma once

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Adds nothing for a cluster without zones.
void add_zone_warnings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
