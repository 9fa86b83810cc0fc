#include "tests/sim/runs/presets.hpp"

#include "tests/sim/runs/random_run.hpp"
#include "tests/sim/runs/topologies.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kHealsWithin = 16s;
// The longest probation comes first.
constexpr Duration kSickHealsWithin = 24s;
// Folders that were lost are copied anew, after their nodes have compared what they have.
constexpr Duration kCopiedWithin = 26s;
// A copy of a shard may be taken anew, and a removal go on, when all is healed.
constexpr Duration kComesToRestWithin = 30s;
constexpr Duration kRepairedWithin = 45s;

FailoverResult run_failover_on(Life::MakeTopology topology, const FailoverOptions& options) {
  using enum Fault;
  const std::vector faults = {crash,        crash,     crash,     freeze,    isolate,  full_disk,
                              lost_folders, hand_over, hand_over, partition, partition};
  return run_plan({options, topology, kHealsWithin, faults});
}

}  // namespace

FailoverResult run_failover(const FailoverOptions& options) {
  return run_failover_on(random_topology, options);
}

FailoverResult run_min_in_sync(const FailoverOptions& options) {
  return run_failover_on(two_copy_topology, options);
}

FailoverResult run_sharded(const FailoverOptions& options) {
  return run_failover_on(sharded_topology, options);
}

FailoverResult run_transactions(FailoverOptions options) {
  options.transactions = true;
  return run_sharded(options);
}

FailoverResult run_layout(FailoverOptions options) {
  using enum Fault;
  options.length += kComesToRestWithin;  // so that as much happens as in other runs
  std::vector faults = {crash, crash, freeze, isolate, hand_over, partition, wiped_primary, dead_keeper};
  faults.insert(faults.end(), 3, two_commands);
  faults.insert(faults.end(), 9, command);
  return run_plan({options, layout_topology, kComesToRestWithin, faults});
}

FailoverResult run_folders(FailoverOptions options) {
  using enum Fault;
  options.moves = false;
  const std::vector faults = {crash,      crash,           crash,         freeze,        isolate,
                              full_disk,  hand_over,       crash_all,     lost_parts,    lost_parts,
                              lost_parts, many_lost_parts, older_folders, older_folders, unmounted_keepers,
                              partition};
  return run_plan({options, any_topology, kCopiedWithin, faults});
}

FailoverResult run_damage(FailoverOptions options) {
  using enum Fault;
  options.length += 30s;  // most of kRepairedWithin, in which no new faults begin
  std::vector faults = {crash,       freeze,        isolate, partition, hand_over, damage_while_down,
                        disk_errors, bad_log_sector};
  faults.insert(faults.end(), 4, damage);
  return run_plan({options, damage_topology, kRepairedWithin, faults});
}

FailoverResult run_sick(const FailoverOptions& options) {
  using enum Fault;
  const std::vector faults = {crash,     freeze,    partition,    hand_over,  full_disk, slow_disk,
                              hung_disk, thin_link, erratic_disk, lossy_link, wrong_mtu};
  return run_plan({options, three_copy_topology, kSickHealsWithin, faults, 2});
}

FailoverResult run_two_sick(const FailoverOptions& options) {
  Scenario scenario = *find_scenario("any-two-faults-at-once");
  scenario.seed = options.seed;
  return run_scenario(scenario, options.breaks);
}

FailoverResult run_one_sick(const FailoverOptions& options) {
  Scenario scenario = *find_scenario("any-sick-node-is-destroyed");
  scenario.seed = options.seed;
  return run_scenario(scenario, options.breaks);
}

}  // namespace dkv::sim
