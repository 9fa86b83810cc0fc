#include "tests/sim/runs/layout_run.hpp"

#include <algorithm>
#include <array>

#include "messages/compat.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {

using rpc::ControlAction;

// A copy of a shard may be taken anew, and a removal go on, when all is healed.
constexpr Duration kComesToRestWithin = 30s;
constexpr std::size_t kMostAdded = 4;
constexpr std::size_t kMostCopies = 4;
constexpr std::size_t kMostShards = 4;
// As long as an operator sends a command again.
constexpr int kTries = 12;
constexpr Duration kCalmCheckInterval = 200ms;
constexpr int kRegisterProbes = 4;
constexpr int kCalmChecks = 30;
constexpr Duration kKeeperChangeTakes = 3s;

/// Small, so that commands meet each other.
TopologyPtr small_topology(Random& random) {
  const std::uint64_t id = random.next();
  const std::size_t nodes = random.between(std::uint64_t{2}, std::uint64_t{6});
  auto topology = simulated_nodes(id, nodes, 1, nodes >= 3 && random.chance(700'000) ? 3 : 1);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  const StoreKind store = random.chance(100'000) ? StoreKind::memory : StoreKind::lmdb;
  for (std::size_t i = 1; i <= shards; ++i) {
    ShardInfo shard;
    shard.store = store;
    shard.id = ShardId{static_cast<std::uint32_t>(i)};
    shard.name = "shard-" + std::to_string(i);
    const std::vector<NodeId> members = shuffled_nodes(*topology, random);
    shard.primary = members[0];
    if (random.chance(800'000)) shard.replicas.push_back(members[1]);
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

class LayoutRun : public Life {
 public:
  explicit LayoutRun(const FailoverOptions& options) : Life(options, small_topology, kComesToRestWithin) {}

 private:
  template <class All>
  const auto& one_of(const All& all) {
    return all[random().below(all.size())];
  }

  void cause_trouble(NodeId node) override {
    if (in_episode_) return;
    switch (random().below(20)) {
      case 0:
      case 1:
        return crash(node);
      case 2:
        return freeze(node);
      case 3:
        return isolate(node);
      case 4:
        return hand_over();
      case 5:
        return partition(node, any_node());
      case 6:
        return when_calm([this] { wipe_primary(); });
      case 7:
        return when_calm([this] { lose_keeper(); });
      case 8:
      case 9:
      case 10:
        any_command();
        return any_command();
      default:
        return any_command();
    }
  }

  void any_command() {
    using Self = LayoutRun;
    static constexpr std::array kCommands = {
        &Self::add_node,   &Self::add_node,    &Self::remove_node,       &Self::remove_node,
        &Self::move_node,  &Self::keep_node,   &Self::add_copy,          &Self::remove_copy,
        &Self::add_shard,  &Self::add_shard,   &Self::remove_shard,      &Self::remove_shard,
        &Self::keep_shard, &Self::weigh_shard, &Self::stop_or_rebalance, &Self::give_keepers};
    (this->*one_of(kCommands))();
  }

  // ---- episodes: faults that the cluster survives only if it has no others

  /// Holds back other faults until the cluster is calm. Skips the episode if that takes too long.
  void when_calm(const std::function<void()>& episode, int checks = kCalmChecks) {
    in_episode_ = false;
    if (checks == 0 || is_over()) return;
    if (is_calm()) return episode();
    in_episode_ = true;
    world_.at(world_.now() + kCalmCheckInterval, [this, episode, checks] { when_calm(episode, checks - 1); });
  }

  bool is_calm() {
    const TopologyPtr newest = cluster_.newest();
    for (const NodeInfo& node : newest->nodes) {
      if (!world_.is_up(node.id) || world_.is_frozen(node.id)) return false;
      if (accepted_version(*keeper_of(node.id)) != newest->version) return false;
    }
    for (const Keeper& keeper : newest->keepers) {
      if (keeper_of(keeper.node)->incarnation != keeper.incarnation) return false;
    }
    return removals_ == 0 &&
           std::all_of(newest->shards.begin(), newest->shards.end(), [&](const ShardInfo& shard) {
             return cluster_.leader(shard.id) == shard.primary &&
                    !cluster_.member(shard.primary, shard.id)->has_pending() &&
                    shard.in_sync.size() == shard.replicas.size() &&
                    std::all_of(shard.replicas.begin(), shard.replicas.end(), [&](NodeId node) {
                      const MemberActor* member = cluster_.member(node, shard.id);
                      return member != nullptr && knows_folder(shard, node, member->incarnation());
                    });
           });
  }

  /// A primary loses its folder, and the operator removes the replicas before one of them has taken over.
  void wipe_primary() {
    const TopologyPtr newest = cluster_.newest();
    const ShardInfo& shard = one_of(newest->shards);
    if (shard.replicas.empty()) return;
    crash(shard.primary);
    world_.put_back(shard.primary, shard.id, {});
    if (newest->keepers.size() > 1 && random().chance(500'000)) world_.put_back(shard.primary, ShardId{}, {});
    ++cluster_.result().wiped;
    const auto action = random().chance(700'000) ? ControlAction::remove_copy : ControlAction::remove_node;
    for (const NodeId node : shard.replicas)
      send({action, shard.name, newest->find_node(node)->name, {}, 1}, kTries);
  }

  /// A keeper dies before or during a change of keepers, and stays dead until the register has proved to
  /// work.
  void lose_keeper() {
    const TopologyPtr newest = cluster_.newest();
    if (newest->keepers.size() == 1) return;
    in_episode_ = true;
    const NodeId dead = one_of(newest->keepers).node;
    if (random().chance(700'000)) {
      give_keepers();
    } else {
      send({ControlAction::remove_node, "", newest->find_node(one_of(newest->keepers).node)->name, {}, 1},
           kTries);
    }
    const Duration delay =
        random().chance(300'000) ? Duration{} : random().between(Duration{1ms}, Duration{20ms});
    world_.at(world_.now() + delay, [this, dead] {
      if (is_over()) return;
      kept_down_.insert(dead);
      cluster_.crash(dead);
    });
    world_.at(world_.now() + kKeeperChangeTakes, [this, dead] { probe_register(dead, kRegisterProbes); });
  }

  /// Any command that succeeds has completed a round of the register.
  void probe_register(NodeId dead, int probes) {
    if (is_over()) return;
    if (probes == 0) return cluster_.violated("the register is stuck although only one keeper is down");
    std::vector<NodeId> nodes = shuffled_nodes(*cluster_.newest(), random());
    // If all copies are on the dead node, the list also has the removed ones.
    std::erase_if(nodes, [&](NodeId node) { return node == dead || world_.is_removed(node); });
    ask(nodes.front(), {ControlAction::remove_shard, "none", ""}, [this, dead, probes](Errc code) {
      if (code != Errc::ok)
        return world_.at(world_.now() + 1s, [this, dead, probes] { probe_register(dead, probes - 1); });
      kept_down_.erase(dead);
      start_later(dead);
      in_episode_ = false;
    });
  }

  // ---- what operators want

  void add_node() {
    if (added_ >= kMostAdded) return;
    send({ControlAction::add_node, "", "added-" + std::to_string(++added_), new_addresses(), 0}, kTries);
  }

  std::vector<std::string> new_addresses() {
    const std::string host = "10.1.0." + std::to_string(++hosts_) + ":";
    return {host + "1", host + "2", host + "3", host + "4", host + "5"};
  }

  void move_node() {
    const TopologyPtr newest = cluster_.newest();
    send({ControlAction::move_node, "", one_of(newest->nodes).name, new_addresses(), 0}, kTries);
  }

  /// Calls off a removal.
  void keep_node() {
    const TopologyPtr newest = cluster_.newest();
    if (newest->leaving.empty()) return;
    const NodeInfo& node = *newest->find_node(one_of(newest->leaving));
    send({ControlAction::add_node,
          "",
          node.name,
          {node.http, node.rpc, node.events, node.peer, node.watch},
          0},
         kTries);
  }

  void keep_shard() {
    const TopologyPtr newest = cluster_.newest();
    for (const ShardInfo& shard : newest->shards) {
      if (shard.weight == 0)
        send({ControlAction::add_shard,
              shard.name,
              name_of(shard.store),
              {newest->find_node(shard.primary)->name},
              0},
             kTries);
    }
  }

  void stop_or_rebalance() {
    send({random().chance(500'000) ? ControlAction::stop_moves : ControlAction::rebalance, "", ""}, kTries);
  }

  void remove_node() {
    const TopologyPtr newest = cluster_.newest();
    send({ControlAction::remove_node, "", one_of(newest->nodes).name, {}, random().below(2)}, kTries);
  }

  void add_copy() {
    const TopologyPtr newest = cluster_.newest();
    const ShardInfo& shard = one_of(newest->shards);
    if (shard.replicas.size() + 1 < kMostCopies)
      send({ControlAction::add_copy, shard.name, one_of(newest->nodes).name, {}, 0}, kTries);
  }

  void remove_copy() {
    const TopologyPtr newest = cluster_.newest();
    const ShardInfo& shard = one_of(newest->shards);
    if (shard.replicas.empty()) return;
    const NodeInfo* node = newest->find_node(one_of(shard.replicas));
    send({ControlAction::remove_copy, shard.name, node->name, {}, random().below(3)}, kTries);
  }

  void add_shard() {
    const TopologyPtr newest = cluster_.newest();
    if (newest->shards.size() >= kMostShards) return;
    rpc::Control command{ControlAction::add_shard, "added-" + std::to_string(++shards_added_), "", {}, 0};
    compat::set_store_name(command,
                           name_of(random().chance(100'000) ? StoreKind::memory : newest->shards[0].store));
    std::vector<NodeId> nodes = shuffled_nodes(*newest, random());
    nodes.resize(std::min<std::size_t>(nodes.size(), 1 + random().below(2)));
    for (const NodeId node : nodes) command.names.push_back(newest->find_node(node)->name);
    send(command, kTries);
  }

  void remove_shard() {
    const TopologyPtr newest = cluster_.newest();
    send({ControlAction::remove_shard, one_of(newest->shards).name, "", {}, 0}, kTries);
  }

  void weigh_shard() {
    const TopologyPtr newest = cluster_.newest();
    send({ControlAction::weigh_shard, one_of(newest->shards).name, "", {}, 1 + random().below(5)}, kTries);
  }

  void give_keepers() {
    const TopologyPtr newest = cluster_.newest();
    std::vector<NodeId> nodes = shuffled_nodes(*newest, random());
    const std::size_t keepers = newest->keepers.size();
    nodes.resize(nodes.size() >= keepers + 2 && random().chance(300'000) ? keepers + 2 : keepers);
    rpc::Control command{ControlAction::give_keepers, "", "", {}, 0};
    for (const NodeId node : nodes) command.names.push_back(newest->find_node(node)->name);
    send(command, kTries);
  }

  /// To any node, again and again until it is done or can never be.
  void send(const rpc::Control& command, int tries) {
    if (tries == 0 || is_over()) return;
    const int removes =
        command.action == ControlAction::remove_copy || command.action == ControlAction::remove_node;
    removals_ += removes;
    ask(any_node(), command, [this, command, tries, removes](Errc code) {
      removals_ -= removes;
      if (code == Errc::ok) return note_done(command);
      if (code != Errc::bad_request)
        world_.at(world_.now() + 300ms, [this, command, tries] { send(command, tries - 1); });
    });
  }

  /// Calls `done` once, also if the node never answers.
  void ask(NodeId node, const rpc::Control& command, const std::function<void(Errc)>& done) {
    if (!world_.is_up(node)) return done(Errc::unavailable);
    const auto once = [done, answered = std::make_shared<bool>(false)](Errc code) {
      if (!std::exchange(*answered, true)) done(code);
    };
    rpc::Request request;
    request.type = rpc::Type::control;
    request.control = std::make_shared<const rpc::Control>(command);
    world_.ask(node, std::move(request), [once](const rpc::Reply& reply) {
      const auto* error = std::get_if<Error>(&reply.body);
      once(error == nullptr ? Errc::ok : error->code);
    });
    world_.at(world_.now() + 6s, [once] { once(Errc::unknown_outcome); });
  }

  void note_done(const rpc::Control& command) {
    ++cluster_.result().commands;
    if (command.action == ControlAction::remove_node) ++cluster_.result().removed;
    if (command.action == ControlAction::remove_shard) ++cluster_.result().shards_removed;
  }

  bool in_episode_ = false;
  int removals_ = 0;  // requests in flight that may remove a copy
  std::size_t hosts_ = 0;
  std::size_t added_ = 0;
  std::size_t shards_added_ = 0;
};

}  // namespace

FailoverResult run_layout(const FailoverOptions& options) {
  FailoverOptions longer = options;
  longer.length += kComesToRestWithin;  // so that as much happens as in other lives
  // One shard may come to have all that several had, with the outcomes of all named writes.
  longer.breaks = [breaks = options.breaks](NodeOptions& node) {
    node.copy.max_bytes = 1 << 20;
    node.primary.slots_chunk_bytes = 2'000;
    if (breaks) breaks(node);
  };
  return LayoutRun(longer).go();
}

}  // namespace dkv::sim
