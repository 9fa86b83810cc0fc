// A cluster's state and diagnosis as JSON, for `distrikv status --json` and GET /v1/cluster.
#pragma once

#include <nlohmann/json.hpp>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Usage fields appear where the view has them.
nlohmann::ordered_json report_json(const ClusterView& view, const Diagnosis& diagnosis);

}  // namespace dkv
