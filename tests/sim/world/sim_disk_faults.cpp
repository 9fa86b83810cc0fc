// I/O errors in a SimWorld, and what gateway/server/node/repair/disk_recovery.cpp does about them.
#include <algorithm>

#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

namespace {

constexpr const char* kSimStoreFile = "data.mdb";

bool can_read_in(const Folder& folder, const FailedRead& read) {
  if (read.path == kSimStoreFile) return !folder.store->damage() || !folder.store->damage()->is_read_error;
  const auto file = folder.platter.files.find(read.path);
  return file == folder.platter.files.end() || folder.platter.can_read(file->second, read.offset, read.bytes);
}

}  // namespace

void SimWorld::interrupt_disk(NodeId id, Duration time, bool syncs_too) {
  nodes_.at(id).had_io_errors = true;
  for (auto& [shard, folder] : nodes_.at(id).folders) {
    if (std::exchange(folder.platter.reads_fail, true)) continue;
    folder.platter.sync_fails = syncs_too;
    const auto store = folder.store && !folder.store->damage() ? folder.store : nullptr;
    if (store) store->set_damage(StoreDamage{"", "\xff\xff\xff", true, true, true});
    at(now_ + time, [this, id, store, of = shard] {
      if (store) store->set_damage(std::nullopt);
      Platter& platter = nodes_.at(id).folders[of].platter;
      platter.reads_fail = platter.sync_fails = false;
    });
  }
}

bool SimWorld::break_log_sector(NodeId id, ShardId shard, std::string_view text) {
  FileState* last = nullptr;
  for (auto& [name, file] : nodes_.at(id).folders[shard].platter.files) {
    if (name.starts_with("log-") && file.durable.find(text) != std::string::npos) last = &file;
  }
  if (last == nullptr) return false;
  last->bad_sector = last->durable.rfind(text);
  nodes_.at(id).had_io_errors = true;
  return true;
}

bool SimWorld::has_bad_log_sector(NodeId id, ShardId shard) {
  return std::ranges::any_of(nodes_.at(id).folders[shard].platter.files,
                             [](const auto& file) { return file.second.bad_sector.has_value(); });
}

bool SimWorld::may_recover(NodeId id) const {
  return std::ranges::any_of(nodes_.at(id).disk_faults,
                             [&](const auto& one) { return one.second->may_recover(now_); });
}

std::shared_ptr<DiskFaults> SimWorld::watch_reads(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  std::shared_ptr<DiskFaults>& faults = node.disk_faults[shard];
  if (!faults) faults = std::make_shared<DiskFaults>(options_.member_rules.retry_reads);
  const auto store = store_of(id, shard);
  if (!store) return faults;
  store->on_failed_read([faults] { faults->note_read({kSimStoreFile}); });
  node.folders.at(shard).platter.on_failed_read = [faults](const std::string& name, std::uint64_t offset,
                                                           std::size_t bytes) {
    return faults->note_read({name, offset, bytes});
  };
  return faults;
}

void SimWorld::review_disk_faults(NodeId id) {
  Node& node = nodes_.at(id);
  if (node.frozen_until > now_) return;
  for (const auto& [shard, faults] : node.disk_faults) {
    if (!node.folders.contains(shard)) continue;
    const Folder& folder = node.folders.at(shard);
    faults->review(now_, {[&] { return !folder.platter.reads_fail; },
                          [&](const FailedRead& read) { return can_read_in(folder, read); }});
    if (faults->should_close()) tell({id, Role::world, {}}, {id, Role::member, shard}, StatusQuery{});
    if (!faults->is_closed()) continue;
    ++node.reopenings;
    end_actors(id, shard);
    faults->note_reopening(now_);
    start_copy_later(id, shard);
  }
}

}  // namespace dkv::sim
