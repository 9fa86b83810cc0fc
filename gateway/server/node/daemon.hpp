// distrikvd: runs one node of a cluster. gateway/docs/configuration.md has the options and the
// exit codes.
#pragma once

namespace dkv {

/// Reads the options, and runs the node until it stops. Returns the exit code.
int run_daemon(int argc, char** argv);

}  // namespace dkv
