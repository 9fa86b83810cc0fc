#include "gateway/server/node/memory/machine_memory.hpp"

#include <algorithm>
#include <fstream>
#include <string>
#include <unistd.h>

#include "gateway/server/node/memory/cgroups.hpp"

namespace dkv {

namespace {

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

}  // namespace

std::uint64_t machine_memory(const std::filesystem::path& root) {
  std::uint64_t memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                         static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  for (const auto& folder : cgroup_folders("memory", root)) memory = std::min(memory, cgroup_limit(folder));
  return memory;
}

}  // namespace dkv
