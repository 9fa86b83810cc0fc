// How many cores this process may use, and how many of them are idle.
#pragma once

#include <filesystem>
#include <set>
#include <vector>

namespace dkv {

/// The cores at one moment. The times only make sense as differences.
struct CoreSample {
  struct Limit {
    double cores = 0;
    double used_seconds = 0;
  };
  double idle_seconds = 0;      // of the cores in the CPU affinity; 0 if /proc/stat cannot be read
  std::vector<Limit> limits{};  // one for each cgroup that has a limit
};

/// How many more cores the process could have used between two samples that are `seconds` apart.
double idle_cores(const CoreSample& before, const CoreSample& after, double seconds);

/// The numbers of the cores that this thread may run on. The kernel has applied any cpuset to them.
std::set<int> cpu_affinity();

class MachineCores {
 public:
  /// Tests put /proc and the mounts below another `root`.
  explicit MachineCores(std::set<int> affinity = cpu_affinity(), std::filesystem::path root = "/");

  std::size_t in_affinity() const { return affinity_.size(); }
  /// That, or the lowest limit of this process's cgroup and its visible ancestors if it is less.
  double usable() const;
  CoreSample sample() const;

 private:
  std::set<int> affinity_;
  std::filesystem::path root_;
  std::vector<std::filesystem::path> cgroups_;
};

}  // namespace dkv
