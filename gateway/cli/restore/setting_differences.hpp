// Compares the settings of a backup's cluster with those of the cluster that replaces it. A restore does not
// copy them, because they may not suit the new machines.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/global_options.hpp"
#include "topology/topology.hpp"

namespace dkv::cli {

struct SettingDifference {
  const char* code;     // of the warning
  std::string message;  // it ends with the commands that adopt the backup's setting
};

/// In the order in which to run the commands. `target` must be a whole topology. It leaves out the shape of
/// the cluster, a pause of healing, and what a restore adds or checks itself: users, missing quotas, and
/// compression that is off.
std::vector<SettingDifference> find_setting_differences(const Topology& saved, const Topology& target,
                                                        const GlobalOptions& options);

}  // namespace dkv::cli
