#include "tests/sim/checks/unique_writes.hpp"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "actors/log/set_aside_file.hpp"
#include "tests/sim/world/volumes.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {

constexpr std::string_view kUniquePrefix = "unique-";
constexpr const char* kMigratedLimit = "a rollback lost keys whose slots had migrated after the snapshot";
constexpr const char* kMovedCopiesLimit = "a rollback lost keys whose copies had moved after the snapshot";

/// The dot tells a whole key from a torn one in a log.
std::string unique_key(std::size_t number) {
  return std::string(kUniquePrefix) + std::to_string(number) + '.';
}

void find_unique_keys(std::string_view bytes, std::set<std::size_t>& numbers) {
  for (auto at = bytes.find(kUniquePrefix); at != bytes.npos; at = bytes.find(kUniquePrefix, at + 1)) {
    std::size_t number = 0;
    std::from_chars(bytes.data() + at + kUniquePrefix.size(), bytes.data() + bytes.size(), number);
    if (bytes.substr(at).starts_with(unique_key(number))) numbers.insert(number);
  }
}

template <class Records>
std::set<std::size_t> scan_unique_keys(Records&& records) {
  std::set<std::size_t> numbers;
  const auto scanned = records.scan(kUniquePrefix, [&](const RecordView& record) {
    find_unique_keys(record.key, numbers);
    return record.key.starts_with(kUniquePrefix);
  });
  DKV_ASSERT(scanned.has_value());
  return numbers;
}

/// In the copy as of its log's end, and in its files of abandoned writes.
std::set<std::size_t> unique_keys_in(Folder folder) {
  if (!folder.store || folder.store->importing()) return {};
  std::set<std::size_t> numbers = scan_unique_keys(*folder.store);
  const auto replay = [&](std::string_view, const FrameView& frame) {
    for (const Event& event : frame.events) {
      std::set<std::size_t> named;
      find_unique_keys(event.key, named);
      for (const std::size_t number : named) numbers.erase(number);
      if (event.type == EventType::put) numbers.merge(named);
    }
  };
  Stopwatch watch;
  Random random(1);
  Log log(std::make_unique<SimDisk>(folder.platter, watch, random), LogOptions{});
  std::ignore = log.verify(
      std::nullopt, [](std::uint64_t) {}, replay);
  for (const auto& [name, file] : folder.platter.files) {
    if (name.ends_with(kSetAsideSuffix)) find_unique_keys(file.content, numbers);
  }
  return numbers;
}

}  // namespace

void UniqueWrites::write() {
  const std::size_t number = writes_.size();
  writes_.push_back({world_.now()});
  const auto key = std::make_shared<std::string>(unique_key(number));
  std::vector<NodeId> primaries;
  for (const ShardInfo& shard : world_.topology().shards) {
    for (const NodeInfo& node : world_.topology().nodes) {
      const MemberActor* member = cluster_.member(node.id, shard.id);
      if (member != nullptr && shard.store != StoreKind::memory &&
          member->holds_lease(world_.now_at(node.id)) && member->topology()->owner_of(*key) == shard.id)
        primaries.push_back(node.id);
    }
  }
  if (primaries.empty()) return;
  rpc::Request request;
  request.operations.push_back({OpCode::put, *key, "value"});
  request.owner = key;
  const NodeId node = primaries[world_.random().below(primaries.size())];
  world_.ask(node, std::move(request), [this, number](const rpc::Reply& reply) {
    if (single_result(reply).code != Errc::ok) return;
    writes_[number].acknowledged_at = world_.now();
    required_.insert(number);
  });
}

void UniqueWrites::on_snapshot() {
  snapshot_at_ = world_.now();
  for (const NodeInfo& node : world_.topology().nodes) {
    if (const TopologyPtr saved = world_.topology_at(node.id)) saved_at_snapshot_[node.id] = saved;
  }
}

/// Whether a node has given up its copy of the key's shard since the snapshot.
bool UniqueWrites::has_lost_a_copy(const std::string& key) const {
  return std::ranges::any_of(saved_at_snapshot_, [&](const auto& entry) {
    const auto& [node, before] = entry;
    const ShardInfo& shard = *before->find_shard(before->owner_of(key));
    const TopologyPtr saved = world_.topology_at(node);
    const ShardInfo* now = saved ? saved->find_shard(shard.id) : nullptr;
    return is_member(shard, node) && now != nullptr && !is_member(*now, node);
  });
}

void UniqueWrites::on_rollback() {
  Numbers on_disks;
  Numbers committed;
  for (const NodeInfo& node : world_.topology().nodes) {
    if (world_.is_removed(node.id)) continue;
    const TopologyPtr known = world_.topology_at(node.id);
    for (const auto& [shard, folder] : world_.copy_of_folders(node.id)) {
      const Numbers held = unique_keys_in(folder);
      for (const std::size_t number : held) {
        // Until a migration is complete, the destination's records are provisional.
        if (known && known->owner_of(unique_key(number)) != shard) continue;
        on_disks.insert(number);
        // The frame of a later write carries the commit position.
        if (writes_.at(number).acknowledged_at < writes_.at(*held.rbegin()).sent_at) committed.insert(number);
      }
    }
  }
  std::erase_if(required_, [&](std::size_t number) {
    return !committed.contains(number) &&
           (on_disks.contains(number) || writes_[number].acknowledged_at >= snapshot_at_);
  });
  for (const std::size_t number : required_) {
    if (!on_disks.contains(number) && has_lost_a_copy(unique_key(number)))
      writes_[number].limit = kMovedCopiesLimit;
  }
}

void UniqueWrites::excuse_migrated(const SlotBits& slots) {
  for (std::size_t number = 0; number < writes_.size(); ++number) {
    if (slots.test(slot_of(unique_key(number)).value)) writes_[number].limit = kMigratedLimit;
  }
}

std::vector<std::string> UniqueWrites::judge(OldFolders old) {
  std::vector<std::string> problems;
  const TopologyPtr newest = cluster_.newest();
  Numbers found = set_aside(old);
  for (const ShardInfo& shard : newest->shards) {
    // The other history has removed all of its nodes, so they have exited. set_aside() reads their folders.
    const auto has_exited = [&](NodeId node) { return world_.is_removed(node); };
    if (has_exited(shard.primary) && std::ranges::all_of(shard.replicas, has_exited)) continue;
    if (cluster_.leader(shard.id) == NodeId{}) return {"in the end nobody leads " + shard.name};
    found.merge(readable_in(shard, *newest, problems));
  }
  Numbers lost;
  for (const std::size_t number : required_) {
    if (found.contains(number)) continue;
    if (const char* limit = writes_[number].limit) {
      cluster_.result().exceptions.insert(limit);
    } else {
      lost.insert(number);
    }
  }
  if (!lost.empty()) {
    const auto time = [&](std::size_t number) {
      return std::to_string(in_ms(writes_[number].acknowledged_at.time_since_epoch()));
    };
    problems.push_back(std::to_string(lost.size()) +
                       " writes are neither readable nor set aside. They were acknowledged from " +
                       time(*lost.begin()) + " to " + time(*lost.rbegin()) + " ms");
  }
  return problems;
}

/// On the primary. A replica with other keys is a problem.
UniqueWrites::Numbers UniqueWrites::readable_in(const ShardInfo& shard, const Topology& topology,
                                                std::vector<std::string>& problems) {
  Numbers readable =
      scan_unique_keys(cluster_.member(cluster_.leader(shard.id), shard.id)->primary()->copy().records());
  for (const NodeId node : shard.replicas) {
    if (world_.is_removed(node)) continue;  // by the other history, so it has exited
    const std::string name = "in the end " + shard.name + "'s replica on " + topology.find_node(node)->name;
    const MemberActor* member = cluster_.member(node, shard.id);
    if (member == nullptr || member->replica() == nullptr || !member->replica()->answers_reads()) {
      problems.push_back(name + " does not follow");
    } else if (scan_unique_keys(member->replica()->copy().records()) != readable) {
      problems.push_back(name + " differs from its primary");
    }
  }
  std::erase_if(readable,
                [&](std::size_t number) { return topology.owner_of(unique_key(number)) != shard.id; });
  return readable;
}

UniqueWrites::Numbers UniqueWrites::set_aside(OldFolders old) {
  Numbers numbers;
  for (const NodeInfo& node : world_.topology().nodes) {
    for (const ShardInfo& shard : world_.topology().shards) {
      for (const std::string& key : keys_set_aside(cluster_, node.id, shard.id))
        find_unique_keys(key, numbers);
      if (old == OldFolders::ignored) continue;
      for (const Folder& folder : world_.old_folders(node.id, shard.id).contents)
        numbers.merge(unique_keys_in(folder));
      // A removed node exits, and leaves its folders. One that only the other history added never rejoins.
      if (world_.is_removed(node.id) || cluster_.newest()->find_node(node.id) == nullptr)
        numbers.merge(unique_keys_in(world_.copy_of_folders(node.id)[shard.id]));
    }
  }
  return numbers;
}

}  // namespace dkv::sim
