#include "tests/sim/faults/layout_faults.hpp"

#include <algorithm>
#include <array>

#include "messages/compat.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {

using rpc::ControlAction;

constexpr std::size_t kMostAdded = 4;
constexpr std::size_t kMostCopies = 4;
constexpr std::size_t kMostShards = 4;
constexpr Duration kCalmCheckInterval = 200ms;
constexpr int kRegisterProbes = 4;
constexpr Duration kKeeperChangeTakes = 3s;

}  // namespace

void LayoutFaults::any_command() {
  using Self = LayoutFaults;
  static constexpr std::array kCommands = {
      &Self::add_node,   &Self::add_node,    &Self::remove_node,       &Self::remove_node,
      &Self::move_node,  &Self::keep_node,   &Self::add_copy,          &Self::remove_copy,
      &Self::add_shard,  &Self::add_shard,   &Self::remove_shard,      &Self::remove_shard,
      &Self::keep_shard, &Self::weigh_shard, &Self::stop_or_rebalance, &Self::give_keepers};
  (this->*life_.one_of(kCommands))();
}

void LayoutFaults::any_healing_command() {
  const TopologyPtr newest = cluster_.newest();
  const std::string& node = life_.one_of(newest->nodes).name;
  const std::vector<rpc::Control> commands = {
      {ControlAction::pause_healing, "", "", {}, random_.below(5'000)},
      {ControlAction::drain_node, "", node},
      {ControlAction::undrain_node, "", node},
      {ControlAction::rebalance_copies, "", ""},
      {ControlAction::set_homes, "", ""}};
  send(life_.one_of(commands));
}

// ---- episodes: faults that the cluster survives only if it has no others

void LayoutFaults::when_calm(const std::function<void()>& episode, int checks) {
  life_.in_episode = false;
  if (checks == 0 || life_.is_over()) return;
  if (is_calm()) return episode();
  life_.in_episode = true;
  world_.at(world_.now() + kCalmCheckInterval, [this, episode, checks] { when_calm(episode, checks - 1); });
}

bool LayoutFaults::is_calm() {
  const TopologyPtr newest = cluster_.newest();
  for (const NodeInfo& node : newest->nodes) {
    if (!world_.is_up(node.id) || world_.is_frozen(node.id)) return false;
    if (accepted_version(*life_.keeper_of(node.id)) != newest->version) return false;
  }
  for (const Keeper& keeper : newest->keepers) {
    if (life_.keeper_of(keeper.node)->incarnation != keeper.incarnation) return false;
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
void LayoutFaults::wipe_primary() {
  const TopologyPtr newest = cluster_.newest();
  const ShardInfo& shard = life_.one_of(newest->shards);
  if (shard.replicas.empty()) return;
  life_.crash(shard.primary);
  world_.put_back(shard.primary, shard.id, {});
  if (newest->keepers.size() > 1 && random_.chance(500'000)) world_.put_back(shard.primary, ShardId{}, {});
  ++cluster_.result().wiped;
  const auto action = random_.chance(700'000) ? ControlAction::remove_copy : ControlAction::remove_node;
  for (const NodeId node : shard.replicas) send({action, shard.name, newest->find_node(node)->name, {}, 1});
}

/// A keeper dies before or during a change of keepers, and stays dead until the register has proved to
/// work.
void LayoutFaults::lose_keeper() {
  const TopologyPtr newest = cluster_.newest();
  if (newest->keepers.size() == 1) return;
  life_.in_episode = true;
  const NodeId dead = life_.one_of(newest->keepers).node;
  if (random_.chance(700'000)) {
    give_keepers();
  } else {
    send(
        {ControlAction::remove_node, "", newest->find_node(life_.one_of(newest->keepers).node)->name, {}, 1});
  }
  const Duration delay =
      random_.chance(300'000) ? Duration{} : random_.between(Duration{1ms}, Duration{20ms});
  world_.at(world_.now() + delay, [this, dead] {
    if (life_.is_over()) return;
    life_.kept_down.insert(dead);
    cluster_.crash(dead);
  });
  world_.at(world_.now() + kKeeperChangeTakes, [this, dead] { probe_register(dead, kRegisterProbes); });
}

/// Any command that succeeds has completed a round of the register.
void LayoutFaults::probe_register(NodeId dead, int probes) {
  if (life_.is_over()) return;
  if (probes == 0) return cluster_.violated("the register is stuck although only one keeper is down");
  std::vector<NodeId> nodes = shuffled_nodes(*cluster_.newest(), random_);
  // If all copies are on the dead node, the list also has the removed ones.
  std::erase_if(nodes, [&](NodeId node) { return node == dead || world_.is_removed(node); });
  ask(nodes.front(), {ControlAction::remove_shard, "none", ""}, [this, dead, probes](Errc code) {
    if (code != Errc::ok)
      return world_.at(world_.now() + 1s, [this, dead, probes] { probe_register(dead, probes - 1); });
    life_.kept_down.erase(dead);
    life_.start_later(dead);
    life_.in_episode = false;
  });
}

// ---- commands

std::vector<std::string> LayoutFaults::new_addresses() {
  const std::string host = "10.1.0." + std::to_string(++hosts_) + ":";
  return {host + "1", host + "2", host + "3", host + "4", host + "5"};
}

void LayoutFaults::add_node() {
  if (added_ >= kMostAdded) return;
  send({ControlAction::add_node, "", "added-" + std::to_string(++added_), new_addresses(), 0});
}

void LayoutFaults::move_node() {
  const TopologyPtr newest = cluster_.newest();
  send({ControlAction::move_node, "", life_.one_of(newest->nodes).name, new_addresses(), 0});
}

/// Calls off a removal.
void LayoutFaults::keep_node() {
  const TopologyPtr newest = cluster_.newest();
  if (newest->leaving.empty()) return;
  const NodeInfo& node = *newest->find_node(life_.one_of(newest->leaving));
  send(
      {ControlAction::add_node, "", node.name, {node.http, node.rpc, node.events, node.peer, node.watch}, 0});
}

void LayoutFaults::keep_shard() {
  const TopologyPtr newest = cluster_.newest();
  for (const ShardInfo& shard : newest->shards) {
    if (shard.weight == 0)
      send({ControlAction::add_shard,
            shard.name,
            name_of(shard.store),
            {newest->find_node(shard.primary)->name},
            0});
  }
}

void LayoutFaults::stop_or_rebalance() {
  send({random_.chance(500'000) ? ControlAction::stop_moves : ControlAction::rebalance, "", ""});
}

void LayoutFaults::remove_node() {
  const TopologyPtr newest = cluster_.newest();
  send({ControlAction::remove_node, "", life_.one_of(newest->nodes).name, {}, random_.below(2)});
}

void LayoutFaults::add_copy() {
  const TopologyPtr newest = cluster_.newest();
  const ShardInfo& shard = life_.one_of(newest->shards);
  if (shard.replicas.size() + 1 < kMostCopies)
    send({ControlAction::add_copy, shard.name, life_.one_of(newest->nodes).name, {}, 0});
}

void LayoutFaults::remove_copy() {
  const TopologyPtr newest = cluster_.newest();
  const ShardInfo& shard = life_.one_of(newest->shards);
  if (shard.replicas.empty()) return;
  const NodeInfo* node = newest->find_node(life_.one_of(shard.replicas));
  send({ControlAction::remove_copy, shard.name, node->name, {}, random_.below(3)});
}

void LayoutFaults::add_shard() {
  const TopologyPtr newest = cluster_.newest();
  if (newest->shards.size() >= kMostShards) return;
  rpc::Control command{ControlAction::add_shard, "added-" + std::to_string(++shards_added_), "", {}, 0};
  compat::set_store_name(command,
                         name_of(random_.chance(100'000) ? StoreKind::memory : newest->shards[0].store));
  std::vector<NodeId> nodes = shuffled_nodes(*newest, random_);
  nodes.resize(std::min<std::size_t>(nodes.size(), 1 + random_.below(2)));
  for (const NodeId node : nodes) command.names.push_back(newest->find_node(node)->name);
  send(command);
}

void LayoutFaults::remove_shard() {
  const TopologyPtr newest = cluster_.newest();
  send({ControlAction::remove_shard, life_.one_of(newest->shards).name, "", {}, 0});
}

void LayoutFaults::weigh_shard() {
  const TopologyPtr newest = cluster_.newest();
  send({ControlAction::weigh_shard, life_.one_of(newest->shards).name, "", {}, 1 + random_.below(5)});
}

void LayoutFaults::give_keepers() {
  const TopologyPtr newest = cluster_.newest();
  std::vector<NodeId> nodes = shuffled_nodes(*newest, random_);
  const std::size_t keepers = newest->keepers.size();
  nodes.resize(nodes.size() >= keepers + 2 && random_.chance(300'000) ? keepers + 2 : keepers);
  rpc::Control command{ControlAction::give_keepers, "", "", {}, 0};
  for (const NodeId node : nodes) command.names.push_back(newest->find_node(node)->name);
  send(command);
}

void LayoutFaults::send(const rpc::Control& command, int tries) {
  if (tries == 0 || life_.is_over()) return;
  const int removes =
      command.action == ControlAction::remove_copy || command.action == ControlAction::remove_node;
  removals_ += removes;
  ask(life_.any_node(), command, [this, command, tries, removes](Errc code) {
    removals_ -= removes;
    if (code == Errc::ok) return note_done(command);
    if (code != Errc::bad_request)
      world_.at(world_.now() + 300ms, [this, command, tries] { send(command, tries - 1); });
  });
}

/// Calls `done` once, also if the node never answers.
void LayoutFaults::ask(NodeId node, const rpc::Control& command, const std::function<void(Errc)>& done) {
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

void LayoutFaults::note_done(const rpc::Control& command) {
  ++cluster_.result().commands;
  if (command.action == ControlAction::remove_node) ++cluster_.result().removed;
  if (command.action == ControlAction::remove_shard) ++cluster_.result().shards_removed;
}

}  // namespace dkv::sim
