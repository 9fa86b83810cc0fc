// Prints the findings of a diagnosis.
#pragma once

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv::cli {

/// In a pipe or a file, one line for each finding. On a terminal, a block with a line for each part, where
/// commands are never wrapped.
void print_findings(const Diagnosis& diagnosis);

}  // namespace dkv::cli
