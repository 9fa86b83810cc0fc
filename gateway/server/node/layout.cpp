#include "gateway/server/node/layout.hpp"

#include <algorithm>

#include "actors/replica/former_copy.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/server/node/shard_storage.hpp"
#include "topology/removed_nodes.hpp"

namespace dkv {

namespace {

/// By then a shard's primary has heard that it is not to wait for this copy any more.
constexpr Duration kEndsAfter = 3s;

}  // namespace

Layout::Layout(const DataFolder& data, NodeId self, TopologyPtr begins_with, Actions actions)
    : data_(data), self_(self), first_(std::move(begins_with)), actions_(std::move(actions)) {
  for (const ShardInfo& shard : first_->shards) {
    if (is_member(shard, self_)) copies_.emplace(shard.id, Copy{shard.name});
  }
  if (const auto saved = read_saved_state(data_.path()); saved && saved->chosen)
    note_saved_shards(*saved->chosen);
}

void Layout::learn(const TopologyPtr& topology) {
  const std::lock_guard lock(mutex_);
  newest_ = topology;
}

TopologyPtr Layout::newest() {
  const std::lock_guard lock(mutex_);
  return newest_;
}

TopologyPtr Layout::known() {
  const std::lock_guard lock(mutex_);
  return newest_ ? newest_ : first_;
}

bool Layout::save(const Topology& topology) {
  if (!topology.is_changed() || topology.version == remembered_) return true;
  if (is_forgotten_by(topology)) return false;  // the node needs the saved one to join again
  Result<void> written = set_aside_reused_ids(topology);
  if (written) written = save_topology(data_.path(), topology);
  if (!written) {
    actions_.warn("cannot save the topology: " + written.error().message);
    return false;
  }
  remembered_ = topology.version;
  note_saved_shards(topology);
  return true;
}

/// N7: two histories may have given one id to different shards. Only the topology that is still saved tells
/// such a folder from an operator's copy of one.
Result<void> Layout::set_aside_reused_ids(const Topology& topology) {
  for (const auto& [id, name] : saved_shards_) {
    const ShardInfo* shard = topology.find_shard(id);
    if (shard == nullptr || shard->name == name) continue;
    if (const auto copy = copies_.find(id); copy != copies_.end() && copy->second.shard == name) suspend(id);
    if (logged_shard(data_, name) != id) continue;
    if (auto aside = data_.set_aside(name, DataFolder::kFormerPrefix); !aside) return aside.error();
  }
  return {};
}

void Layout::note_saved_shards(const Topology& topology) {
  for (const ShardInfo& shard : topology.shards) saved_shards_[shard.id] = shard.name;
}

bool Layout::follow(TimePoint now) {
  const TopologyPtr topology = newest();
  if (topology == nullptr) return true;
  if (is_forgotten_by(*topology)) return false;
  if (!may_remove_copies(*topology, self_)) {
    start_copies(*topology);
    return true;
  }
  const bool is_saved = save(*topology);
  if (topology->find_node(self_) == nullptr) return false;
  // Also on a full disk, where FormerCopies then makes room.
  end_copies(*topology, now);
  if (may_have_unused_folders_) set_unused_folders_aside(*topology);
  if (is_saved) start_copies(*topology);  // no copy begins that the next process would not know of
  return true;
}

bool Layout::is_forgotten_by(const Topology& topology) const {
  if (topology.find_node(self_) != nullptr) return false;
  const auto saved = read_saved_state(data_.path());
  return saved && saved->chosen && has_forgotten_node(topology, *saved->chosen, self_);
}

void Layout::suspend(ShardId id) {
  if (const auto copy = copies_.extract(id)) actions_.end(id, copy.mapped().shard);
  may_have_unused_folders_ = true;  // the copy may be removed before it starts again
}

/// Those of copies that were removed while the node was down, or could not be renamed before.
void Layout::set_unused_folders_aside(const Topology& topology) {
  const auto names = data_.shard_names();
  if (!names) return actions_.warn(names.error().message);
  may_have_unused_folders_ = false;
  for (const std::string& name : *names) {
    const ShardInfo* shard = topology.find_shard(name);
    const bool is_placed_here =
        shard != nullptr && is_member(*shard, self_) && shard->store != StoreKind::memory;
    if (is_placed_here || runs_copy_named(name)) continue;
    if (shard == nullptr) {
      // Unless it holds the log of a removed shard, an operator made it: shard-delhi-old, for example.
      const auto logged = logged_shard(data_, name);
      if (!logged || topology.find_shard(*logged) != nullptr) continue;
    }
    if (auto aside = data_.set_aside(name, DataFolder::kFormerPrefix); !aside) {
      actions_.warn(aside.error().message);
      may_have_unused_folders_ = true;
    }
  }
}

bool Layout::runs_copy_named(const std::string& shard) const {
  return std::any_of(copies_.begin(), copies_.end(),
                     [&](const auto& one) { return one.second.shard == shard; });
}

/// One that cannot be started, for lack of room say, is tried again the next time.
void Layout::start_copies(const Topology& topology) {
  for (const ShardInfo& shard : topology.shards) {
    if (!is_member(shard, self_) || copies_.contains(shard.id)) continue;
    // Of a shard that was removed, whose folder this one is to have.
    if (runs_copy_named(shard.name)) continue;
    if (auto started = actions_.start(shard); !started) {
      actions_.warn("cannot start a replica of shard " + shard.name + ": " + started.error().message);
    } else {
      copies_.emplace(shard.id, Copy{shard.name});
    }
  }
}

void Layout::end_copies(const Topology& topology, TimePoint now) {
  for (auto& [id, copy] : copies_) {
    const ShardInfo* shard = topology.find_shard(id);
    if (shard != nullptr && is_member(*shard, self_)) {
      copy.ends_at = kNever;
    } else if (copy.ends_at == kNever) {
      copy.ends_at = now + kEndsAfter;
    }
  }
  for (auto at = copies_.begin(); at != copies_.end();) {
    if (now < at->second.ends_at) {
      ++at;
      continue;
    }
    actions_.end(at->first, at->second.shard);
    // At once, because a new shard of the same name may be waiting for the folder. A failure is retried.
    if (!data_.set_aside(at->second.shard, DataFolder::kFormerPrefix)) may_have_unused_folders_ = true;
    at = copies_.erase(at);
  }
}

}  // namespace dkv
