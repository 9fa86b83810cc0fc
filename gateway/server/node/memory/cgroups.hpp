// Finds the cgroups whose limits apply to this process, in cgroup v1 and v2.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace dkv {

/// The folders of this process's cgroup and its visible ancestors: in the v2 hierarchy, and in the v1
/// hierarchy of `controller`. Tests put /proc and the mounts below another `root`.
std::vector<std::filesystem::path> cgroup_folders(const std::string& controller,
                                                  const std::filesystem::path& root);

}  // namespace dkv
