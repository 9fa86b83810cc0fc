// Parses the command line, and prints help and usage errors.
#pragma once

#include "gateway/cli/command.hpp"

namespace dkv::cli {

/// Runs the command that the arguments select. Returns the exit code.
int parse_and_run(const Commands& commands, int argc, char** argv);

}  // namespace dkv::cli
