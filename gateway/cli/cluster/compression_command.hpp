// The check of `distrikv compression off`.
#pragma once

#include <optional>
#include <string>

#include "gateway/cli/global_options.hpp"

namespace dkv::cli {

/// A warning, if some node lacks the space for its values without compression. Copies that cannot be
/// measured count as plain.
std::optional<std::string> check_space_for_plain_values(const GlobalOptions& options);

}  // namespace dkv::cli
