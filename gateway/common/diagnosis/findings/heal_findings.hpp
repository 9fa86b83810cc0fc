// What healing does or waits for, in words and as JSON, for `status`, `heal` and the dashboard. Does no I/O.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// The tasks of all healers, and one for each unreachable copy that no healer can attend to.
std::vector<HealTask> heal_tasks(const ClusterView& view);

/// Whether the shard lacks a copy, and its healing is blocked, paused or off.
bool cannot_heal(const std::vector<HealTask>& tasks, const std::string& shard);

bool will_move_a_primary(const std::vector<HealTask>& tasks);

/// The sentences about the tasks that concern these nodes. Empty if there is none.
std::vector<std::string> describe_heal_tasks(const ClusterView& view, const std::vector<HealTask>& tasks,
                                             const std::vector<std::string>& nodes);

/// A few lines: how many nodes the shards can lose, and whether and when they would heal.
std::vector<std::string> healing_summary(const ClusterView& view);

/// The output of `distrikv heal --json`.
nlohmann::ordered_json healing_json(const ClusterView& view);

}  // namespace dkv
