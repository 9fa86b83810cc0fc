// Commands that a message suggests, ready to be pasted into a shell.
#pragma once

#include <string>

#include "gateway/cli/global_options.hpp"
#include "gateway/text/escaping.hpp"

namespace dkv::cli {

/// "distrikv WORDS", with the options that reach the same cluster as the same user, also from
/// another folder or environment.
std::string cluster_command(const std::string& words, const GlobalOptions& options);

}  // namespace dkv::cli
