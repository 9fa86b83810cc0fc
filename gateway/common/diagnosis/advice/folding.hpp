// Folds findings under their cause, so that a person reads one finding for one failure. A pipe and the JSON
// field `findings` still have each. Does no I/O.
#pragma once

#include <vector>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

struct FoldedFinding {
  Finding finding;   // a summary of `parts`, with the code of the worst
  Findings parts{};  // the worst first. Empty if the finding stands alone
};

/// The worst first. Each finding of the diagnosis stands alone, or is a part of one summary.
std::vector<FoldedFinding> fold_findings(const ClusterView& view, const Diagnosis& diagnosis);

}  // namespace dkv
