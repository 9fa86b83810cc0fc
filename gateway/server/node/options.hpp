// The options of distrikvd. gateway/docs/configuration.md describes them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/assembly.hpp"
#include "actors/runtime/slow_log.hpp"
#include "gateway/server/node/bootstrap/new_hosts.hpp"
#include "gateway/server/node/memory/memory_shares.hpp"
#include "topology/generate.hpp"

namespace dkv {

struct DaemonOptions {
  std::string topology;
  std::vector<std::string> join;
  std::optional<GenerateOptions> initial;  // the cluster that --initial-hosts forms, without zones
  std::string cluster_name;                // empty: any
  ServicePorts ports{};
  std::string host;
  std::string clients;
  std::string listen;
  NewHosts new_hosts;
  std::string zone;
  std::string node;  // empty: see choose_node_name()
  std::string data;
  std::string credentials;
  std::string security = "require";
  bool insecure = false;
  bool init = false;  // only mark the data folder
  std::string log_level = "info";
  std::string log_format = "text";
  std::string threads;              // as given; limits.threads has the number
  std::string threads_description;  // for the log
  NodeOptions limits;
  MemoryOptions memory;
  SlowLimits slow;
  bool forwards = false;
  bool io_uring = true;
  std::vector<std::string> allowed_origins;
  std::vector<std::string> warnings;  // about the settings, to be logged
};

enum class OptionsOutcome {
  run,
  answered,  ///< --help or --version was printed
  invalid,   ///< the error was printed
};

/// Reads the command line, the environment and the configuration file.
OptionsOutcome read_options(int argc, char** argv, DaemonOptions& options);

}  // namespace dkv
