// Damage in a SimWorld, and what gateway/server/node/repair/repairs.cpp does about it.
#include <algorithm>

#include "actors/member/old_files.hpp"
#include "messages/admin/repair.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

std::shared_ptr<SimStore> SimWorld::store_of(NodeId id, ShardId shard) const {
  const Folders& folders = nodes_.at(id).folders;
  const auto found = folders.find(shard);
  return found == folders.end() ? nullptr : found->second.store;
}

std::uint64_t SimWorld::incarnation_of(NodeId id, ShardId shard) const {
  return store_of(id, shard) ? nodes_.at(id).folders.at(shard).incarnation : 0;
}

bool SimWorld::is_damaged(NodeId id, ShardId shard) const {
  const auto store = store_of(id, shard);
  return store != nullptr && store->damage().has_value();
}

void SimWorld::undo_damage(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up);
  Folder& folder = node.folders.at(shard);
  folder.store->set_damage(std::nullopt);
  folder.marker.clear();
  for (auto& [name, file] : folder.platter.files) file.bad_sector.reset();
}

void SimWorld::salvage(NodeId id, ShardId shard) {
  undo_damage(id, shard);
  nodes_.at(id).folders.at(shard).is_salvaged = true;
}

std::shared_ptr<CopyHealth> SimWorld::track_health(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  auto health = std::make_shared<CopyHealth>([this, id, generation = node.generation] {
    at(now_ + random_.between(Duration{1ms}, Duration{30ms}), [this, id, generation] {
      if (nodes_.at(id).generation == generation) tend_repairs(id);
    });
  });
  if (const auto folder = node.folders.find(shard);
      folder != node.folders.end() && !folder->second.marker.empty())
    health->note_damage(folder->second.marker);
  health->set_salvaged(node.folders.contains(shard) && node.folders.at(shard).is_salvaged);
  health->set_faults(watch_reads(id, shard));
  return node.healths[shard] = std::move(health);
}

void SimWorld::tend_repairs(NodeId id) {
  Node& node = nodes_.at(id);
  if (node.frozen_until > now_) return;
  std::map<ShardId, CopyHealth::State> released;
  for (const auto& [shard, health] : node.healths) {
    const CopyHealth::State state = health->poll();
    OldFolders& old = node.old_folders[shard];
    if (state.needs_marker) node.folders.at(shard).marker = state.damage;
    if (node.folders.contains(shard)) node.folders.at(shard).is_salvaged = state.is_salvaged;
    if (const OldFiles verdict = judge_old_files(state); verdict == OldFiles::keep) {
      old.kept += std::exchange(old.waiting, 0);
    } else if (verdict != OldFiles::wait) {
      old.contents.resize(old.contents.size() - old.waiting);
      old.deleted += std::exchange(old.waiting, 0);
    }
    health->set_has_old_files(old.waiting > 0);
    if (state.wants_rebuild) health->set_obstacle({node.obstacle, node.obstacle == kNoRoomForBoth});
    if (state.is_released) released.emplace(shard, state);
  }
  for (const auto& [shard, state] : released) rebuild(id, shard, state);
}

void SimWorld::rebuild(NodeId id, ShardId shard, const CopyHealth::State& state) {
  Node& node = nodes_.at(id);
  if (on_rebuild_) on_rebuild_(id, shard);
  OldFolders& old = node.old_folders[shard];
  old.has_damage = old.has_damage || (!state.damage.empty() && (is_damaged(id, shard) || node.had_io_errors));
  if (!state.discards_old_files)
    old.contents.insert(state.keeps_files ? old.contents.begin() : old.contents.end(), node.folders[shard]);
  retire_copy(id, shard);
  ++(state.discards_old_files ? old.deleted : state.keeps_files ? old.kept : old.waiting);
  start_copy_later(id, shard);
}

void SimWorld::start_copy_later(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  // The real node waits for the copy's threads, so nothing that they sent reaches the next member.
  TimePoint ended = now_;
  for (const auto& [name, thread] : node.threads) ended = std::max(ended, thread.busy_until);
  at(ended + random_.between(Duration{1ms}, Duration{50ms}), [this, id, shard, generation = node.generation] {
    Node& later = nodes_.at(id);
    if (later.generation != generation || later.told->find_shard(shard) == nullptr) return;
    later.options.process = random_.next();
    later.options.machine = machine_time(later);
    start_copy(id, *later.told->find_shard(shard));
  });
}

}  // namespace dkv::sim
