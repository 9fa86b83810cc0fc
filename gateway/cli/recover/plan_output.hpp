// A recovery's plan for people and for programs.
#pragma once

#include <cstdio>

#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/recover/recovery_plan.hpp"

namespace dkv::cli {

/// Without the next steps.
void print_recovery_plan(const RecoveryPlan& plan, std::FILE* stream);

/// Indented lines. Each command has the options that reach the same cluster.
std::string describe_next_steps(const std::vector<NextStep>& steps, const GlobalOptions& options);

/// `last` is the plan after `shown` was carried out, or else `shown` again.
Json recovery_json(const RecoveryPlan& shown, const RecoveryPlan& last);
Json next_steps_json(const std::vector<NextStep>& steps, const GlobalOptions& options);

}  // namespace dkv::cli
