// Options from the environment and from a TOML file. CLI11's own support does not fit: it prefers the file to
// the environment, its reader is not a TOML parser, and its errors do not say where a value came from.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace dkv {

/// Adds --config. While `app` parses, each option --some-name that the command line omits is taken from
/// DISTRIKVD_SOME_NAME, or else from the key some-name of that file. Errors are thrown as CLI::ParseError.
/// Unknown variables only add to `warnings`, because Kubernetes sets variables that are named after services.
void add_settings(CLI::App& app, std::vector<std::string>& warnings);

}  // namespace dkv
