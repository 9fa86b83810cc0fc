// Scripted lives of a cluster, each about one rule or one thing that an operator does: what is too rare to
// wait for in random ones. Each holds with all rules, and is noticed without the one that it is about.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

struct Scenario {
  const char* name;
  void (*script)(FailoverCluster& cluster);
  std::size_t members = 2;  // of each shard, the first one's on nodes 1 to this
  StoreKind store = StoreKind::lmdb;
  std::size_t keepers = 3;
  std::size_t first_keeper = 0;  // the node of the first, others follow; 0: the one behind the members
  std::size_t shards = 1;        // all slots are the first one's
  bool has_readers = false;
  bool spreads_slots = false;  // over all shards instead
  bool shares_nodes = false;   // all shards are on the first one's nodes
  std::uint64_t seed = 1;
  bool spreads_primaries = false;  // the shared nodes take turns
  void (*set_limits)(NodeOptions& options) = nullptr;
  bool prints_log = false;
};

const std::vector<Scenario>& scenarios();
/// Of data folders that are lost or set back: each is named by what must hold.
const std::vector<Scenario>& folder_scenarios();
/// Of volumes that vanish and return.
const std::vector<Scenario>& volume_scenarios();
/// Of folders that are rolled back, and of registers that meet.
const std::vector<Scenario>& history_scenarios();
const std::vector<Scenario>& lost_migration_scenarios();
/// Of ordinary faults that once needed an operator.
const std::vector<Scenario>& unattended_scenarios();
/// Of the first start on the data of an earlier release.
const std::vector<Scenario>& upgrade_scenarios();
/// Of slots that move.
const std::vector<Scenario>& move_scenarios();
/// Of operators' commands.
const std::vector<Scenario>& command_scenarios();
const std::vector<Scenario>& watch_scenarios();
const std::vector<Scenario>& sick_scenarios();
const std::vector<Scenario>& link_scenarios();
const std::vector<Scenario>& outcome_scenarios();
const std::vector<Scenario>& full_disk_scenarios();
const std::vector<Scenario>& backup_scenarios();
const std::vector<Scenario>& slow_read_scenarios();
const std::vector<Scenario>& read_error_scenarios();
const std::vector<Scenario>& damage_scenarios();
const std::vector<Scenario>& transaction_scenarios();
const std::vector<Scenario>& lease_scenarios();
const std::vector<Scenario>& quota_scenarios();
const std::vector<Scenario>& heal_scenarios();
const std::vector<Scenario>& stop_scenarios();
std::vector<const Scenario*> all_scenarios();
/// Of any. nullptr when there is none of that name.
const Scenario* find_scenario(const std::string& name);

FailoverResult run_scenario(const Scenario& scenario, const std::function<void(NodeOptions&)>& breaks = {},
                            const backup::Rules& backup_rules = {}, const HolderRules& holder_rules = {});

}  // namespace dkv::sim
