// A recovery's plan for people and for programs.
#pragma once

#include <cstdio>

#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/recovery/recover/loss_account.hpp"

namespace dkv::cli {

/// Without the next steps.
void print_recovery_plan(const RecoveryPlan& plan, std::FILE* stream);

/// Indented lines. Each command has the options that reach the same cluster.
std::string describe_next_steps(const std::vector<NextStep>& steps, const GlobalOptions& options);

/// Goes to stderr, because scripts run the commands on stdout, and these need the operator's judgment.
void print_losses(const LossAccount& account, const GlobalOptions& options);
void add_losses_json(const LossAccount& account, const GlobalOptions& options, Json& result);

/// `last` is the plan after `shown` was carried out, or else `shown` again.
Json recovery_json(const RecoveryPlan& shown, const RecoveryPlan& last, const LossAccount& account);
Json next_steps_json(const std::vector<NextStep>& steps, const GlobalOptions& options);

}  // namespace dkv::cli
