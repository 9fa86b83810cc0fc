// How much memory this process may count on.
#pragma once

#include <cstdint>
#include <filesystem>

namespace dkv {

/// The machine's memory, or the lowest limit of this process's cgroup and its visible ancestors: memory.max
/// and memory.high in cgroup v2, the hard limit in v1. Tests put /proc and the mounts below another `root`.
std::uint64_t machine_memory(const std::filesystem::path& root = "/");

}  // namespace dkv
