// Prints the outcome of a change of users, quotas or the layout.
#pragma once

#include <string>

#include "gateway/cli/console.hpp"
#include "gateway/common/admin/outcome.hpp"

namespace dkv::cli {

/// Prints the warnings and notes to stderr. Returns the message for stdout.
std::string print_remarks(const admin::Outcome& outcome);

/// Prints the remarks and then the message. With `json`, the message and any warnings are added to `fields`.
/// Returns kOk.
int print_outcome(const admin::Outcome& outcome, bool json, Json fields = Json::object());

}  // namespace dkv::cli
