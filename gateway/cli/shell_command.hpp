// Commands that a message suggests, ready to be pasted into a shell.
#pragma once

#include <string>

#include "gateway/cli/global_options.hpp"

namespace dkv::cli {

/// One word of a command line, in quotes if it needs them.
std::string quoted_for_shell(const std::string& word);

/// "distrikv WORDS", with the options that reach the same cluster as the same user, also from
/// another folder or environment.
std::string cluster_command(const std::string& words, const GlobalOptions& options);

}  // namespace dkv::cli
