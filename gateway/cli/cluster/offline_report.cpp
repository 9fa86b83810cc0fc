#include "gateway/cli/cluster/offline_report.hpp"

#include <filesystem>

#include "gateway/cli/long_task.hpp"

namespace dkv::cli {

namespace {

std::uint64_t bytes_in(const std::string& folder) {
  std::error_code ignored;
  std::uint64_t bytes = 0;
  for (const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
    const std::string name = entry.path().filename().string();
    if (name.starts_with("log-") || name == "data.mdb") bytes += entry.file_size(ignored);
  }
  return bytes;
}

}  // namespace

std::vector<ShardReport> check_with_progress(const DataFolder& data, const std::vector<std::string>& shards) {
  std::uint64_t bytes = 0;
  for (const std::string& name : shards)
    bytes += bytes_in(data.shard_paths(name).log) + bytes_in(data.shard_paths(name).store);
  ProgressMeter progress("Checking", ProgressMeter::Unit::bytes);
  progress.set_total(bytes);
  std::vector<ShardReport> reports;
  reports.reserve(shards.size());
  for (const std::string& name : shards)
    reports.push_back(check_shard(data, name, [&](std::uint64_t read) { progress.add(read); }));
  return reports;
}

Json position_json(const Position& position) {
  return {{"epoch", position.epoch.value}, {"seq", position.seq.value}};
}

}  // namespace dkv::cli
