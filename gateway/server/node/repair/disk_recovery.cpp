#include "gateway/server/node/repair/disk_recovery.hpp"

#include <algorithm>
#include <memory>
#include <sys/stat.h>

#include "actors/runtime/failed_reads.hpp"
#include "gateway/common/folder/protected_file.hpp"
#include "gateway/common/folder/unreadable_files.hpp"

namespace dkv {

void DiskRecovery::watch(const ShardInfo& shard) {
  const Copy& copy = copies_.try_emplace(shard.id, Copy{shard.name}).first->second;
  const DataFolder::ShardFolder folder = data_.shard_paths(shard.name);
  watch_failed_reads(folder.log, copy.faults);
  watch_failed_reads(folder.store, copy.faults);
}

Error DiskRecovery::on_open_failed(const ShardInfo& shard, const Error& error) {
  const auto path =
      error.code == Errc::io_error ? unreadable_part(data_.shard_paths(shard.name)) : std::nullopt;
  if (!path) return error;
  copies_.at(shard.id).faults->note_read({*path, 0, 0});
  return {Errc::corrupt, error.message};
}

std::shared_ptr<DiskFaults> DiskRecovery::on_opened(const ShardInfo& shard) {
  Copy& copy = copies_.try_emplace(shard.id, Copy{shard.name}).first->second;
  copy.is_reopening = false;
  return copy.faults;
}

void DiskRecovery::on_ended(ShardId id, TimePoint now) {
  const auto copy = copies_.find(id);
  if (copy == copies_.end()) return;
  if (copy->second.faults->is_closed()) {
    copy->second.faults->note_reopening(now);
    copy->second.is_reopening = true;
  } else {
    copies_.erase(copy);
  }
}

std::vector<ShardId> DiskRecovery::tend(TimePoint now) {
  std::vector<ShardId> closed;
  for (auto& [id, copy] : copies_) {
    const std::string& name = copy.name;
    const auto warn = [&](const std::string& text) {
      log_(LogLevel::warning, ("shard " + name).append(": ").append(text));
    };
    const std::string problem = copy.faults->problem();
    if (!std::exchange(copy.is_logged, !problem.empty()) && copy.is_logged) warn(problem);
    copy.faults->review(now, {[&] { return disk_works(name); }, can_read_again});
    if (!copy.faults->is_closed()) continue;
    warn("reopening this copy after a disk error");
    closed.push_back(id);
  }
  return closed;
}

bool DiskRecovery::may_recover(TimePoint now) const {
  return std::ranges::any_of(copies_, [&](const auto& one) { return one.second.faults->may_recover(now); });
}

bool DiskRecovery::is_reopening() const {
  return std::ranges::any_of(copies_, [](const auto& one) { return one.second.is_reopening; });
}

/// By files of the shard, whose folder may be on a disk of its own. If it is not, the node's files count too.
bool DiskRecovery::disk_works(const std::string& shard) const {
  const auto can_read = [](const std::string& file) {
    return can_read_again({file, 0, 1}) || can_read_again({copy_name(file), 0, 1});
  };
  const std::string folder = data_.shard_paths(shard).log;
  if (can_read(folder + "/" + DataFolder::kIncarnationFile)) return true;
  struct stat own {};
  struct stat node {};
  return ::stat(folder.c_str(), &own) == 0 && ::stat(data_.path().c_str(), &node) == 0 &&
         own.st_dev == node.st_dev && can_read(data_.path() + "/" + DataFolder::kIdentityFile);
}

}  // namespace dkv
