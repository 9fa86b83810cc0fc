#include "tests/sim/runs/sick_run.hpp"

#include "tests/sim/checks/write_copies.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"

namespace dkv::sim {

namespace {

// The longest probation comes first.
constexpr Duration kSickHealsWithin = 24s;

TopologyPtr three_copy_topology(Random& random) {
  auto topology = std::make_shared<Topology>(*small_topology(
      random, 1, 3, [&](std::size_t nodes) { return nodes > 3 && random.chance(200'000) ? 3U : 2U; }));
  topology->format_8 = random.chance(750'000);
  return topology;
}

class SickRun : public Life {
 public:
  explicit SickRun(const FailoverOptions& options) : Life(options, three_copy_topology, kSickHealsWithin) {
    expect_writes_on(cluster_, 2);
  }

 private:
  void cause_trouble(NodeId node) override {
    const TimePoint until = world_.now() + random().between(Duration{300ms}, Duration{6s});
    switch (random().below(11)) {
      case 0:
        return crash(node);
      case 1:
        return freeze(node);
      case 2:
        return partition(node, any_node());
      case 3:
        return hand_over();
      case 4:
        return fill_disks(node);
      case 5:
        return sicken(node, {.sync_time = random().between(Duration{50ms}, Duration{900ms})}, until);
      case 6:
        return sicken(node, {.hangs_until = until}, until);
      case 7:
        return sicken(node, {.time_per_byte = random().between(Duration{20us}, Duration{500us})}, until);
      case 8:
        return sicken(node, {.sync_time = 200ms, .fast_syncs_per_million = 333'333}, until);
      case 9:
        return sicken(node, {.lost_per_million = 200'000}, until);
      default:
        return sicken(node, {.largest_message = 70 + random().below(200)}, until);
    }
  }

  void sicken(NodeId node, const Sickness& sickness, TimePoint until) {
    world_.set_sickness(node, sickness);
    world_.at(until, [this, node] { world_.set_sickness(node, {}); });
  }
};

}  // namespace

FailoverResult run_sick(const FailoverOptions& options) { return SickRun(options).go(); }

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
