// Shards that refuse reads or writes, and keepers without a majority. Each has a remedy of its own, so it is
// not part of a node's problem. Does no I/O.
#pragma once

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv {

void add_outage_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
