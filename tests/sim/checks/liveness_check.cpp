#include "tests/sim/checks/liveness_check.hpp"

#include <algorithm>
#include <array>
#include <memory>

#include "messages/compat.hpp"
#include "tests/linearizability/batches.hpp"
#include "topology/last_moves.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv::sim {

namespace {
// Until then, a primary outside the core may still hold its lease.
constexpr Duration kAbsenceShowsAfter = 4s;
// The longest probation, and a snapshot after it.
constexpr Duration kCoreServesWithin = 40s;
// With a longer delay, the check ends before healing does.
constexpr Duration kLongestHealDelay = kCoreServesWithin / 4;
constexpr Duration kProbeTimeout = 500ms;
constexpr std::array kAbsenceNames = {"down", "frozen", "full", "deaf", "mute"};
}  // namespace

void LivenessCheck::run() {
  choose_core();
  heal_core();
  cluster_.run_for(kAbsenceShowsAfter);
  if (!expect_service() || written_.empty()) return;
  if (options_.transactions) expect_transaction();
  if (options_.leases) expect_lock();
  if (options_.watches) expect_watches();
}

// ---- the core

TopologyPtr LivenessCheck::registered() const {
  TopologyPtr newest = cluster_.newest();
  for (const NodeInfo& node : world_.topology().nodes) {
    const TopologyPtr saved = world_.topology_at(node.id);
    if (saved && saved->version > newest->version) newest = saved;
  }
  return newest;
}

std::vector<NodeId> LivenessCheck::sound_in_sync_copies(const ShardInfo& shard) {
  std::vector<NodeId> nodes = shard.in_sync;
  nodes.push_back(shard.primary);
  std::erase_if(nodes, [&](NodeId node) {
    const MemberActor* member = cluster_.member(node, shard.id);
    const std::uint64_t folder =
        member != nullptr ? member->incarnation() : world_.incarnation_of(node, shard.id);
    const bool is_damaged =
        world_.is_damaged(node, shard.id) && !world_.store_of(node, shard.id)->damage()->is_passing;
    return !knows_folder(shard, node, folder) || is_damaged || world_.has_bad_log_sector(node, shard.id);
  });
  return nodes;
}

void LivenessCheck::choose_core() {
  const TopologyPtr topology = registered();
  const auto is_in_core = [&](NodeId node) { return core_.contains(node); };
  for (const ShardInfo& shard : topology->shards) {
    const std::vector<NodeId> copies = sound_in_sync_copies(shard);
    if (!copies.empty() && std::ranges::none_of(copies, is_in_core)) core_.insert(life_.one_of(copies));
  }
  for (const NodeId node : shuffled_nodes(*topology, random_)) {
    const bool lacks_keepers = 2 * std::ranges::count_if(topology->keepers, is_in_core, &Keeper::node) <
                               std::ssize(topology->keepers);
    if (lacks_keepers && is_keeper(*topology, node)) core_.insert(node);
  }
  for (const NodeId node : shuffled_nodes(*topology, random_)) {
    if (is_in_core(node) || (!absent_.empty() && random_.chance(400'000))) {
      core_.insert(node);
    } else {
      absent_[node] = static_cast<Absence>(random_.below(kAbsenceNames.size()));
    }
  }
}

/// Half of the checks begin with a power cut, because a restarted copy must survey the others (R22). A copy
/// may miss the last frames before it.
void LivenessCheck::heal_core() {
  if (random_.chance(500'000)) {
    cluster_.cut_off(life_.any_node(), true);
    cluster_.run_for(random_.between(Duration{}, Duration{100ms}));
    for (const NodeInfo& node : world_.topology().nodes) cluster_.crash(node.id);
  }
  world_.heal(absent_);
}

bool LivenessCheck::has_keeper_majority() {
  const std::vector<Keeper> keepers = registered()->keepers;
  const auto votes = [&](const Keeper& keeper) {
    const KeeperState* state = life_.keeper_of(keeper.node);
    return !absent_.contains(keeper.node) &&
           (state == nullptr || (state->incarnation == keeper.incarnation && state->since >= keeper.since));
  };
  return 2 * std::ranges::count_if(keepers, votes) > std::ssize(keepers);
}

LivenessCheck::Service LivenessCheck::required_of(const ShardInfo& shard) {
  const auto is_present = [&](NodeId node) { return !absent_.contains(node); };
  if (!has_keeper_majority() || std::ranges::none_of(sound_in_sync_copies(shard), is_present))
    return Service::none;
  const auto copies = std::ranges::count_if(members_of(shard), is_present);
  return std::cmp_less(copies, copies_for_write(*registered(), shard)) ? Service::reads : Service::writes;
}

/// Whether healing must give the shard a second copy with space before the check ends. An absent full node
/// still reports free space here, so with two of them, a stand-in may first be tried on the other one.
bool LivenessCheck::can_heal_full_primary(const ShardInfo& shard) {
  const TopologyPtr topology = registered();
  const std::uint64_t delay_ms = topology->healing.after_ms;
  if (delay_ms == 0 || delay_ms > in_ms(kLongestHealDelay) || !topology->leaving.empty() ||
      wanted_copies(shard) < 2 || is_stand_in(shard, shard.primary) ||
      world_.is_damaged(shard.primary, shard.id) ||
      std::ranges::count_if(absent_, [](const auto& one) { return one.second == Absence::full; }) > 1)
    return false;
  return std::ranges::any_of(topology->nodes, [&](const NodeInfo& node) {
    return !absent_.contains(node.id) && !is_member(shard, node.id) && !is_drained(*topology, node.id);
  });
}

/// It has restarted, and the register does not show that it is recent. The outage must also be the expected
/// one: it waits for the absent copies.
bool LivenessCheck::has_missed_epoch(const ShardInfo& shard, NodeId node) {
  const auto head_of_copy = [&](NodeId one) {
    MemberActor* member = absent_.contains(one) ? nullptr : cluster_.member(one, shard.id);
    return member != nullptr && member->replica() != nullptr ? member->replica()->head() : Position{};
  };
  if (!world_.has_restarted(node)) return false;
  MemberActor* member = cluster_.member(node, shard.id);
  if (member == nullptr || member->replica() == nullptr || head_of_copy(node).epoch >= shard.epoch ||
      compat::state_of(status_of(*member, world_.now_at(node))) != compat::State::comparing)
    return false;
  const TopologyPtr topology = registered();
  const LastMove& move = last_move_of(*topology, shard.id);
  return move.gained != shard.epoch || head_of_copy(node) < move.at ||
         std::ranges::any_of(members_of(shard),
                             [&](NodeId other) { return head_of_copy(other).epoch >= shard.epoch; });
}

const char* LivenessCheck::exception_for(const ShardInfo& shard) {
  const bool is_primary_full = absent_.contains(shard.primary) && absent_.at(shard.primary) == Absence::full;
  const auto present =
      std::ranges::count_if(members_of(shard), [&](NodeId node) { return !absent_.contains(node); });
  const bool may_spare = (present >= 2 || can_heal_full_primary(shard)) && shard.store != StoreKind::memory;
  if (is_primary_full && !may_spare && cluster_.leader(shard.id) == shard.primary)
    return "a full primary has no two sound copies to give way to, and healing can add none (G4)";
  // Either end may have lost the probes. No other copy answers a new one, so the primary cannot find out.
  if (present == 1 && !absent_.contains(shard.primary) && shard.in_sync.size() == 1 &&
      world_.links_without_large_probes(shard.primary) >= 2)
    return "large probes to two nodes were lost, and the primary waits for its last in-sync replica (G10)";
  const auto waits = [&](NodeId node) { return absent_.contains(node) || has_missed_epoch(shard, node); };
  if (std::ranges::all_of(sound_in_sync_copies(shard), waits))
    return "a restarted copy has no event of the last epoch (R22)";
  return nullptr;
}

// ---- requests

std::string_view LivenessCheck::key_in(ShardId shard, std::string_view prefix) {
  for (const TopologyPtr topology = registered();;) {
    std::string key = std::string(prefix) + "probe-" + std::to_string(++keys_);
    // A migration may have emptied the shard since it was probed.
    if (topology->owner_of(key) == shard ||
        std::ranges::find(topology->slots, shard) == topology->slots.end())
      return cluster_.transactions().keep(std::move(key));
  }
}

std::vector<ShardId> LivenessCheck::probe() {
  const TopologyPtr topology = registered();
  const auto answers = std::make_shared<std::map<ShardId, std::vector<OperationResult>>>();
  for (const ShardInfo& shard : topology->shards) {
    const Service service = required_of(shard);
    if (service == Service::none || std::ranges::count(topology->slots, shard.id) == 0) continue;
    rpc::Request request;
    request.operations = {linear::op::get(key_in(shard.id, kKeys))};
    if (service == Service::writes)
      request.operations.push_back(linear::op::put(key_in(shard.id, kKeys), "1"));
    (*answers)[shard.id];
    world_.ask(shard.primary, std::move(request), [answers, id = shard.id](const rpc::Reply& reply) {
      if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body))
        (*answers)[id] = *results;
    });
  }
  cluster_.run_for(kProbeTimeout);
  written_.clear();
  std::vector<ShardId> failed;
  for (const auto& [shard, results] : *answers) {
    if (results.empty() || !std::ranges::all_of(results, is_answer, &OperationResult::code)) {
      failed.push_back(shard);
    } else if (results.size() > 1) {
      written_[shard] = results.back().version;
    }
  }
  return failed;
}

/// Returns whether all shards do what is required of them.
bool LivenessCheck::expect_service() {
  const TimePoint deadline = world_.now() + kCoreServesWithin;
  std::vector<ShardId> failed = probe();
  while (!failed.empty() && world_.now() < deadline) failed = probe();
  const TopologyPtr topology = registered();
  auto& exceptions = cluster_.result().exceptions;
  for (const ShardInfo& shard : topology->shards) {
    if (required_of(shard) == Service::none) {
      exceptions.insert(!has_keeper_majority() ? "the core has lost its majority of the keepers"
                        : shard.store == StoreKind::memory
                            ? "the core has no in-sync copy of a volatile shard"
                            : "the core has no in-sync copy of a durable shard");
    } else if (std::ranges::count(failed, shard.id) != 0) {
      if (const char* exception = exception_for(shard)) {
        exceptions.insert(exception);
      } else {
        cluster_.violated("while nodes stay away, " + describe(shard));
      }
    }
  }
  return failed.empty();
}

void LivenessCheck::expect_transaction() {
  Batch batch{.operations = {}, .is_idempotent = true, .is_retried = true};
  for (const auto& [shard, version] : written_)
    batch.operations.push_back(linear::op::add(key_in(shard, TransactionClient::kKeys), 1));
  TransactionClient& client = cluster_.transactions();
  const TransactionClient::CallId call = client.submit(std::move(batch));
  expect("a transaction commits", [&] { return client.is_answered(call); });
}

/// The lease and the lock are on different shards, if several serve.
void LivenessCheck::expect_lock() {
  LeaseClient client(cluster_);
  const std::string lease(key_in(written_.begin()->first, ""));
  const std::string lock(key_in(written_.rbegin()->first, LeaseHistory::kKeys));
  expect("a lock is acquired", [&] {
    if (client.is_idle() && !client.has_token())
      client.has_lease() ? client.acquire(lock, 10s) : client.grant(8s, lease);
    return client.has_token();
  });
}

/// A watch covers all shards, so all must serve.
void LivenessCheck::expect_watches() {
  const TopologyPtr topology = registered();
  if (std::ranges::any_of(topology->shards,
                          [&](const ShardInfo& one) { return required_of(one) == Service::none; }))
    return;
  expect("watches report new writes", [&] {
    return std::ranges::all_of(written_, [&](const auto& write) {
      return cluster_.watchers().have_reached(write.first, write.second);
    });
  });
}

void LivenessCheck::expect(const std::string& what, const std::function<bool()>& holds) {
  cluster_.run_until("while nodes stay away, " + what, kCoreServesWithin, holds);
}

std::string LivenessCheck::describe(const ShardInfo& shard) {
  std::string text =
      shard.name + (required_of(shard) == Service::writes ? " takes no writes" : " answers no reads");
  for (const NodeId node : members_of(shard)) {
    text += "\n    node " + std::to_string(node.value) +
            (node == shard.primary           ? ", primary"
             : contains(shard.in_sync, node) ? ", in sync"
                                             : "");
    if (absent_.contains(node))
      text.append(", ").append(kAbsenceNames.at(static_cast<std::size_t>(absent_.at(node))));
    if (MemberActor* member = cluster_.member(node, shard.id))
      text += ": " + cluster_.say_status(node, *member);
  }
  return text;
}

}  // namespace dkv::sim
