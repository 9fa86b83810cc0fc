// Prints the findings of a diagnosis.
#pragma once

#include <vector>

#include "gateway/cli/global_options.hpp"
#include "gateway/common/diagnosis/advice/folding.hpp"

namespace dkv::cli {

/// In a pipe or a file, one line for each finding. On a terminal, a block with a line for each part. There,
/// commands are never wrapped, and get those of the `options` that select the cluster.
void print_findings(const Diagnosis& diagnosis, const GlobalOptions& options);

/// The blocks for a terminal, with the consequences left out.
void print_folded_findings(const std::vector<FoldedFinding>& findings, const GlobalOptions& options);

}  // namespace dkv::cli
