#include "gateway/server/node/threads/machine_cores.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <fstream>
#include <optional>
#include <sched.h>
#include <sstream>
#include <string>
#include <unistd.h>
#include <utility>

#include "gateway/server/node/memory/cgroups.hpp"

namespace dkv {

namespace {

/// Without a limit, the files are missing, or the quota is "max" (v2) or -1 (v1).
std::optional<double> cgroup_cores(const std::filesystem::path& folder) {
  double quota = 0;
  double period = 0;
  if (!(std::ifstream(folder / "cpu.max") >> quota >> period)) {
    std::ifstream(folder / "cpu.cfs_quota_us") >> quota;
    std::ifstream(folder / "cpu.cfs_period_us") >> period;
  }
  return quota > 0 && period > 0 ? std::optional(quota / period) : std::nullopt;
}

/// If v1 has cpuacct in another hierarchy, only this process is counted.
double cgroup_used_seconds(const std::filesystem::path& folder) {
  std::ifstream statistics(folder / "cpu.stat");
  std::string name;
  for (double value = 0; statistics >> name >> value;) {
    if (name == "usage_usec") return value / 1e6;
  }
  if (double used_ns = 0; std::ifstream(folder / "cpuacct.usage") >> used_ns) return used_ns / 1e9;
  return static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

/// A core's line is: cpuN USER NICE SYSTEM IDLE IOWAIT ...
double idle_seconds_of(const std::set<int>& cores, const std::filesystem::path& statistics) {
  std::ifstream file(statistics);
  double ticks = 0;
  std::string line;
  std::getline(file, line);  // the sum of all cores
  while (std::getline(file, line) && line.starts_with("cpu")) {
    std::istringstream fields(line.substr(3));
    int core = 0;
    double skipped = 0;
    double idle = 0;
    double io_wait = 0;
    if (fields >> core >> skipped >> skipped >> skipped >> idle >> io_wait && cores.contains(core))
      ticks += idle + io_wait;
  }
  return ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace

double idle_cores(const CoreSample& before, const CoreSample& after, double seconds) {
  if (before.limits.size() != after.limits.size()) return 0;
  double idle = (after.idle_seconds - before.idle_seconds) / seconds;
  for (std::size_t i = 0; i < after.limits.size(); ++i) {
    const double used = (after.limits[i].used_seconds - before.limits[i].used_seconds) / seconds;
    idle = std::min(idle, after.limits[i].cores - used);
  }
  return std::max(idle, 0.0);
}

std::set<int> cpu_affinity() {
  std::array<cpu_set_t, 8> mask{};  // Linux supports 8,192 cores
  if (::sched_getaffinity(0, sizeof mask, mask.data()) != 0) return {0};
  std::set<int> cores;
  for (std::size_t core = 0; core < mask.size() * CPU_SETSIZE; ++core) {
    if (CPU_ISSET_S(core, sizeof mask, mask.data())) cores.insert(static_cast<int>(core));
  }
  return cores;
}

MachineCores::MachineCores(std::set<int> affinity, std::filesystem::path root)
    : affinity_(std::move(affinity)), root_(std::move(root)), cgroups_(cgroup_folders("cpu", root_)) {}

double MachineCores::usable() const {
  auto cores = static_cast<double>(affinity_.size());
  for (const auto& folder : cgroups_) cores = std::min(cores, cgroup_cores(folder).value_or(cores));
  return cores;
}

CoreSample MachineCores::sample() const {
  CoreSample sample{idle_seconds_of(affinity_, root_ / "proc/stat")};
  for (const auto& folder : cgroups_) {
    if (const auto cores = cgroup_cores(folder))
      sample.limits.push_back({*cores, cgroup_used_seconds(folder)});
  }
  return sample;
}

}  // namespace dkv
