// What gateway/server/node does when commands add and remove nodes and copies.
#include "actors/log/log_history.hpp"
#include "actors/log/set_aside_file.hpp"
#include "actors/member/member_actor.hpp"
#include "actors/replica/former_copy.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

namespace {
// As in gateway/server/node: the shard's primary has heard by then that it is not to wait for the copy any
// longer.
constexpr Duration kSimCopyEndsAfter = 3s;

bool places_copy(const Topology& topology, NodeId node, ShardId id) {
  const ShardInfo* shard = topology.find_shard(id);
  return shard != nullptr && is_member(*shard, node);
}

struct FormerCopy {
  Position head;
  Position committed;
  EpochList epochs;
};

FormerCopy read_former_copy(Folder folder) {
  Stopwatch watch;
  Random random(1);
  Log log(std::make_unique<SimDisk>(folder.platter, watch, random), LogOptions{});
  LogHistory history;
  const auto survey = log.verify(
      std::nullopt, [](std::uint64_t) {},
      [&](std::string_view, const FrameView& frame) { history.add(frame); });
  if (!survey) return {};
  FormerCopy copy{survey->end, history.committed(*survey), history.epochs()};
  if (!copy.epochs.empty()) return copy;
  if (const auto list = read_epochs(*folder.store)) copy.epochs = *list;
  return copy;
}
}  // namespace

void SimWorld::follow(NodeId id, const TopologyPtr& topology) {
  Node& node = nodes_.at(id);
  node.told = topology;
  if (!may_remove_copies(*topology, id)) return;
  const auto later = [&](Duration after, std::function<void()> what) {
    at(now_ + after, [this, id, generation = node.generation, what = std::move(what)] {
      if (nodes_.at(id).generation == generation) what();
    });
  };
  if (is_removed(id)) return later({}, [this, id] { crash(id); });
  for (const ShardInfo& shard : topology->shards) {
    if (everyone_.find_shard(shard.id) == nullptr) everyone_.shards.push_back(shard);
    const bool is_here = node.actors.contains({id, Role::member, shard.id});
    if (is_member(shard, id) && !is_here) later({}, [this, id, shard] { start_copy(id, shard); });
  }
  for (const auto& [address, actor] : node.actors) {
    if (address.role == Role::member && !places_copy(*topology, id, address.shard))
      later(kSimCopyEndsAfter, [this, id, shard = address.shard] { end_copy(id, shard); });
  }
  // N7 also judges a copy whose process ended before it did.
  for (const auto& [shard, folder] : node.folders) {
    if (folder.store && !places_copy(*topology, id, shard) &&
        !node.actors.contains({id, Role::member, shard}))
      later({}, [this, id, unused = shard] { end_copy(id, unused); });
  }
  for (const NodeInfo& other : topology->nodes) {
    if (nodes_.contains(other.id)) continue;
    everyone_.nodes.push_back(other);
    nodes_[other.id].told = topology;  // by whoever it asks when it is first started
    at(now_ + random_.between(Duration{10ms}, Duration{2s}), [this, added = other.id] {
      if (!nodes_.at(added).up && !is_removed(added)) start(added);
    });
  }
}

void SimWorld::start_copy(NodeId id, const ShardInfo& shard) {
  Node& node = nodes_.at(id);
  if (node.actors.contains({id, Role::member, shard.id}) || !places_copy(*node.told, id, shard.id)) return;
  auto copy = assemble_copy(*node.told->find_shard(shard.id), id, node.options, storage_of(id));
  DKV_ASSERT(copy.has_value());
  place(id, std::move(*copy));
}

void SimWorld::end_copy(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  if (places_copy(*node.told, id, shard)) return;  // it has one again
  if (const auto store = store_of(id, shard)) {
    std::vector<Folder>& kept = node.old_folders[shard].contents;
    kept.insert(kept.begin(), node.folders.at(shard));
    review_former_copy(id, shard, store.get());
  }
  retire_copy(id, shard);
}

void SimWorld::review_former_copy(NodeId id, ShardId shard, const SimStore* store) {
  Node& node = nodes_.at(id);
  OldFolders& old = node.old_folders[shard];
  const auto folder =
      std::ranges::find(old.contents, store, [](const Folder& one) { return one.store.get(); });
  if (folder == old.contents.end() || !node.told) return;
  const auto member_at = [&](NodeId other, ShardId of) {
    return nodes_.contains(other) ? dynamic_cast<MemberActor*>(actor({other, Role::member, of})) : nullptr;
  };
  const ShardInfo* info = node.told->find_shard(shard);
  MemberStatus status;
  const bool is_confirmed = are_records_confirmed(*node.told, info, [&](NodeId other, ShardId of) {
    MemberActor* member = member_at(other, of);
    if (member != nullptr) status = status_of(*member, now_at(other));
    return member != nullptr ? &status : nullptr;
  });
  const FormerCopy copy = read_former_copy(*folder);
  const FormerVerdict verdict = judge_former_copy(
      *node.told, shard, copy.head, copy.committed, [&] { return copy.epochs; },
      node.options.replica_rules.need_proof);
  const auto must_keep = must_keep_former_copy(verdict, is_confirmed, [&]() -> std::optional<bool> {
    PrimaryActor* primary = member_at(info->primary, shard)->primary();
    if (primary == nullptr) return std::nullopt;
    return primary->copy().reserved().epochs().excludes(copy.committed, 0);
  });
  if (!must_keep) return at(now_ + 1s, [=, this] { review_former_copy(id, shard, store); });
  old.unproven += *must_keep && copy.head != Position{};
  if (*must_keep && is_of_other_history(*node.told, shard, verdict)) old.has_other_history = true;
  if (!*must_keep) old.contents.erase(folder);
}

void SimWorld::end_actors(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  const auto is_its = [&](const Address& address) {
    return address.shard == shard && address.role != Role::client && address.role != Role::router;
  };
  for (auto& [name, thread] : node.threads) {
    std::erase_if(thread.actors, [&](const auto& actor) { return is_its(actor.first); });
    std::erase_if(thread.starting, is_its);
    std::erase_if(thread.inbox, [&](const Envelope& envelope) { return is_its(envelope.to); });
  }
  std::erase_if(node.thread_of, [&](const auto& entry) { return is_its(entry.first); });
  std::erase_if(node.actors, [&](const auto& entry) { return is_its(entry.first); });
  std::erase_if(subscriptions_, [&](const auto& entry) {
    return entry.first.first.node == id && entry.first.first.shard == shard;
  });
  node.healths.erase(shard);
  node.clocks.erase(shard);
}

void SimWorld::retire_copy(NodeId id, ShardId shard) {
  end_actors(id, shard);
  Node& node = nodes_.at(id);
  for (const auto& file : node.folders[shard].platter.files) {
    if (file.first.ends_with(kSetAsideSuffix)) node.old_folders[shard].set_aside.insert(file);
  }
  node.folders.erase(shard);
  node.disk_faults.erase(shard);
  node.kept_times.erase(shard);
}

}  // namespace dkv::sim
