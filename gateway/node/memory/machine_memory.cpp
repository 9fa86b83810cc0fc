#include "gateway/node/memory/machine_memory.hpp"

#include <algorithm>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>
#include <unistd.h>

namespace dkv {

namespace {

bool lists_memory(const std::string& comma_separated) {
  return ("," + comma_separated + ",").find(",memory,") != std::string::npos;
}

/// A line of /proc/self/cgroup is ID:CONTROLLERS:PATH. That of cgroup v2 names no controllers.
std::optional<std::filesystem::path> own_cgroup(const std::filesystem::path& root, bool is_v2) {
  std::ifstream file(root / "proc/self/cgroup");
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(file, id, ':') && std::getline(file, controllers, ':') && std::getline(file, path)) {
    if (is_v2 ? controllers.empty() : lists_memory(controllers)) return path;
  }
  return std::nullopt;
}

/// In /proc/self/mountinfo, a space or a backslash is a backslash and three octal digits.
std::string unescape_mount_path(std::string path) {
  for (std::size_t at = path.find('\\'); at != std::string::npos && at + 4 <= path.size();
       at = path.find('\\', at + 1)) {
    path.replace(at, 4, 1, static_cast<char>(std::stoi(path.substr(at + 1, 3), nullptr, 8)));
  }
  return path;
}

/// Without a limit, a file is missing, says "max", or has a huge number.
std::uint64_t cgroup_limit(const std::filesystem::path& folder) {
  std::uint64_t lowest = UINT64_MAX;
  for (const char* file : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
    if (std::uint64_t limit = 0; std::ifstream(folder / file) >> limit) lowest = std::min(lowest, limit);
  }
  // Only v1 shows the limit of ancestors that are outside the container.
  std::ifstream statistics(folder / "memory.stat");
  std::string name;
  for (std::uint64_t value = 0; statistics >> name >> value;) {
    if (name == "hierarchical_memory_limit") lowest = std::min(lowest, value);
  }
  return lowest;
}

/// `line` is from /proc/self/mountinfo: ID PARENT DEVICE TOP MOUNT_POINT ... - TYPE SOURCE OPTIONS. In a
/// container, TOP may be the container's own cgroup.
std::uint64_t limit_in_mount(const std::filesystem::path& root, const std::string& line) {
  std::istringstream fields(line);
  std::string skipped;
  std::string top;
  std::string mount_point;
  std::string type;
  std::string options;
  fields >> skipped >> skipped >> skipped >> top >> mount_point;
  while (fields >> skipped && skipped != "-") continue;
  fields >> type >> skipped >> options;
  if (type != "cgroup2" && (type != "cgroup" || !lists_memory(options))) return UINT64_MAX;
  const auto own = own_cgroup(root, type == "cgroup2");
  if (!own) return UINT64_MAX;
  std::filesystem::path folder =
      root / std::filesystem::path(unescape_mount_path(mount_point)).relative_path();
  std::uint64_t lowest = cgroup_limit(folder);
  for (const std::filesystem::path& name : own->lexically_relative(unescape_mount_path(top))) {
    if (name == "..") return UINT64_MAX;  // the mount shows other cgroups
    folder /= name;
    lowest = std::min(lowest, cgroup_limit(folder));
  }
  return lowest;
}

}  // namespace

std::uint64_t machine_memory(const std::filesystem::path& root) {
  std::uint64_t memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                         static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  std::ifstream mounts(root / "proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) memory = std::min(memory, limit_in_mount(root, line));
  return memory;
}

}  // namespace dkv
