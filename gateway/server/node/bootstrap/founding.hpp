// Whether a node may form a new cluster, and `distrikvd --init`, which allows that. README.md has the rules.
#pragma once

#include <string>

#include "gateway/server/node/options.hpp"
#include "messages/result.hpp"

namespace dkv {

/// Marks the data folder, unless it has belonged to a cluster. Its node may be running. Returns a sentence
/// for the operator. Errors: in_use, if it is no data folder or its node has seen a cluster; those of the
/// files.
Result<std::string> allow_founding(const DaemonOptions& options);

/// Whether only --init is missing for this node to form a cluster. Reads the data folder at each call.
bool needs_init(const DaemonOptions& options);

/// "distrikvd --data DIR --init", with this node's folder.
std::string init_command(const DaemonOptions& options);

}  // namespace dkv
