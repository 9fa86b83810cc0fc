#include "gateway/node/disk_recovery.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <memory>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/failed_reads.hpp"
#include "gateway/node/protected_file.hpp"

namespace dkv {

namespace {

// The alignment that O_DIRECT needs.
constexpr std::size_t kProbeBlockBytes = 4096;

/// A file that is gone, or a file system that refuses `flags`, is no read error.
bool can_read_with(int flags, const FailedRead& read) {
  const Descriptor file(::open(read.path.c_str(), O_RDONLY | O_CLOEXEC | flags));
  if (file.get() < 0) return errno == ENOENT || errno == EINVAL;
  alignas(kProbeBlockBytes) char block[kProbeBlockBytes];
  const std::uint64_t end = read.offset + read.bytes;
  for (std::uint64_t at = read.offset - read.offset % sizeof block; at < end; at += sizeof block) {
    if (::pread(file.get(), block, sizeof block, static_cast<off_t>(at)) < 0) return errno == EINVAL;
  }
  return true;
}

/// The page cache can hide a bad sector, and can also fail because of one nearby.
bool can_read_again(const FailedRead& read) {
  return can_read_with(O_DIRECT, read) && can_read_with(0, read);
}

}  // namespace

void DiskRecovery::watch(const ShardInfo& shard) {
  const Copy& copy = copies_.try_emplace(shard.id, Copy{shard.name}).first->second;
  const DataFolder::ShardFolder folder = data_.shard_paths(shard.name);
  watch_failed_reads(folder.log, copy.faults);
  watch_failed_reads(folder.store, copy.faults);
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

/// By files of the shard, whose folder may be on a disk of its own.
bool DiskRecovery::disk_works(const std::string& shard) const {
  const std::string file = data_.shard_paths(shard).log + "/" + DataFolder::kIncarnationFile;
  return can_read_again({file, 0, 1}) || can_read_again({copy_name(file), 0, 1});
}

}  // namespace dkv
