#include "tests/sim/runs/everything.hpp"

#include <array>

#include "tests/sim/runs/topologies.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kEverythingRest = 45s;  // that of the slowest preset

class PlanDraw {
 public:
  explicit PlanDraw(const FailoverOptions& options) : random_(options.seed ^ 0xe7e2), plan_{options} {}

  DrawnPlan draw() {
    constexpr std::array kShapes = {random_topology,     sharded_topology, three_copy_topology,
                                    three_copy_topology, layout_topology,  any_topology,
                                    damage_topology};
    plan_.topology = kShapes.at(random_.below(kShapes.size()));
    plan_.expects_no_operator = true;
    plan_.rest = kEverythingRest;
    options_.length += 30s;
    options_.upgraded |= pick("old data", 10);
    draw_forks();
    draw_faults();
    draw_workloads();
    options_.begins_raised = !options_.upgraded && pick("a raised first version", 50);
    if (plan_.topology == three_copy_topology && !plan_.has(Fault::command) && !options_.upgraded)
      plan_.write_copies = 2;
    return {plan_, summary_};
  }

 private:
  bool pick(const char* name, std::uint64_t percent, std::initializer_list<Fault> faults = {}) {
    if (random_.below(100) >= percent) return false;
    summary_ += (summary_.empty() ? "" : ", ") + std::string(name);
    plan_.faults.insert(plan_.faults.end(), faults);
    return true;
  }

  void draw_forks() {
    // The checks of these workloads follow a single history.
    if (options_.watches || options_.backups) return;
    pick("forced promotions", 10, {Fault::forced_promotion});
    // Older formats have no names for epochs.
    if (!pick("late volumes", 6, {Fault::late_volume, Fault::late_volume}) && !options_.upgraded)
      pick("rollbacks", 22, {Fault::rollback, Fault::rollback});
  }

  void draw_faults() {
    using enum Fault;
    pick("crashes", 60, {crash, crash});
    pick("power cuts", 20, {crash_all});
    pick("planned stops", 40, {planned_stop});
    pick("pauses", 40, {freeze});
    pick("partitions", 50, {isolate, partition});
    pick("full disks", 30, {full_disk});
    pick("sick nodes", 25, {slow_disk, hung_disk, erratic_disk, thin_link, lossy_link, wrong_mtu});
    pick("handovers", plan_.faults.empty() ? 100 : 50, {hand_over});
    // After a fork, nobody knows which copy is the last one with a write.
    const bool may_lose = !plan_.may_fork();
    if (may_lose) pick("damage", 25, {damage, damage, damage_while_down, disk_errors, bad_log_sector});
    if (may_lose && pick("lost keepers", 15,
                         {lost_parts, lost_parts, many_lost_parts, older_folders, unmounted_keepers})) {
      options_.moves = false;  // a rebuilt register may have forgotten changes of the layout
      return;
    }
    if (may_lose) pick("lost folders", 40, {lost_folders, lost_folders});
    options_.moves = pick("migrations", 50);
    if (pick("commands", 40, {command, command, command, two_commands}) && may_lose)
      pick("losses during commands", 50, {wiped_primary, dead_keeper});
    plan_.heals = !options_.upgraded && pick("healing", 50, {long_outage, long_outage, healing_command});
  }

  void draw_workloads() {
    options_.repeats |= pick("repeats", 25);
    options_.types |= pick("types", 25);
    options_.slow_reads |= pick("slow reads", 15);
    options_.transactions |= pick("transactions", 25);
    options_.leases |= pick("leases", 20);
    plan_.has_quotas = !options_.upgraded && pick("quotas", 20);
    options_.scans = !plan_.may_fork() && pick("scans", 50);
    options_.watches |= !plan_.may_fork() && pick("watches", 25);
    options_.backups |= !plan_.may_fork() && pick("backups", 20);
  }

  Random random_;
  RunPlan plan_;
  FailoverOptions& options_ = plan_.options;
  std::string summary_;
};

}  // namespace

DrawnPlan draw_everything(const FailoverOptions& options) { return PlanDraw(options).draw(); }

}  // namespace dkv::sim
