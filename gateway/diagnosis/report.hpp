// A cluster's state and diagnosis as JSON, for `distrikv status --json` and GET /v1/cluster.
#pragma once

#include <nlohmann/json.hpp>

#include "gateway/diagnosis/diagnosis.hpp"
#include "gateway/diagnosis/security_findings.hpp"

namespace dkv {

/// `problems` holds those of `diagnosis` only. Usage fields appear where the view has them.
nlohmann::ordered_json report_json(const ClusterView& view, const Diagnosis& diagnosis,
                                   const SecurityFindings& security);

}  // namespace dkv
