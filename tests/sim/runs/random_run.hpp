// The simulator's one random run. A plan says which cluster it has, and which faults strike.
#pragma once

#include <algorithm>
#include <vector>

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

enum class Fault : std::uint8_t {
  // Life
  crash,
  crash_all,
  planned_stop,
  freeze,
  isolate,
  partition,
  full_disk,
  hand_over,
  slow_disk,
  hung_disk,
  erratic_disk,
  thin_link,
  lossy_link,
  wrong_mtu,
  // LayoutFaults
  command,
  two_commands,
  healing_command,
  upgrade,
  wiped_primary,
  dead_keeper,
  // FolderFaults
  lost_folders,
  long_outage,
  unmounted_keepers,
  lost_parts,
  many_lost_parts,
  older_folders,
  // DamageFaults
  damage,
  damage_while_down,
  disk_errors,
  bad_log_sector,
  // HistoryFaults
  rollback,
  late_volume,
  forced_promotion,
};

struct RunPlan {
  FailoverOptions options;
  Life::MakeTopology topology = nullptr;
  Duration rest{};  // how long the cluster may take to recover from the last fault
  /// Each entry is equally likely. Their order decides what a seed does, and mutations.cpp records seeds.
  std::vector<Fault> faults{};
  std::size_t write_copies = 1;  // the disks that must have each acknowledged write, besides min_in_sync
  bool heals = false;            // within seconds
  bool has_quotas = false;
  bool expects_no_operator = false;  // if the faults turn out to be ordinary: see FailoverResult::is_ordinary

  bool has(Fault fault) const { return std::ranges::count(faults, fault) != 0; }
  bool may_fork() const {
    return has(Fault::rollback) || has(Fault::late_volume) || has(Fault::forced_promotion);
  }
};

FailoverResult run_plan(RunPlan plan);

}  // namespace dkv::sim
