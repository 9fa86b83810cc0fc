// What one node does next to heal the cluster: a pure function of the topology and of what that node has
// observed. The rules H1 to H10 are in actors/safety-rules.md, and the design in actors/steward/README.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "messages/heal_status.hpp"
#include "topology/change.hpp"
#include "topology/plan/capacity.hpp"

namespace dkv {

using HealTime = std::chrono::nanoseconds;

/// Of a copy or a keeper.
struct Attendance {
  HealTime missing{};  // in total, since it was last well for long. Catching up does not count
  HealTime well{};     // without a break
  bool is_missing = false;
  bool is_catching_up = false;
  bool is_full = false;  // its disk refuses writes. That time counts as missing, even if the copy is current
};

/// A shard that the observer serves as its primary.
struct ShardFacts {
  std::map<NodeId, Attendance> copies{};  // of every member
  bool is_damaged = false;
  HealTime calm{};       // since the shard last changed
  unsigned returns = 0;  // recent attempts to send its primary home
};

struct HealFacts {
  NodeId self;
  NodeSurvey nodes{};
  std::map<ShardId, ShardFacts> shards{};
  std::map<NodeId, Attendance> keepers{};  // all of them if the observer is one, else none
  std::size_t silent_nodes = 0;            // see count_silent_nodes()
  bool keeps_copies = true;                // false only in the mutation of H10
};

/// The changes of one plan exclude each other (R12).
struct HealChange {
  TopologyChange change;    // its id is not set
  std::string text;         // for the log
  NodeId added{};           // a new stand-in
  NodeId removed{};         // a copy of the one shard in `change`, which rule C1 must allow first
  bool has_failed = false;  // that copy is a stand-in that has failed
  bool ends_move = false;   // that copy is part of a move
};

struct HealHandover {
  ShardId shard;
  NodeId to;
};

struct HealPlan {
  std::vector<HealChange> changes{};  // the most urgent first
  std::vector<HealHandover> handovers{};
  std::vector<HealTask> tasks{};
};

/// Requires format 8.
HealPlan heal_plan(const Topology& topology, const HealFacts& facts);

/// HealSettings::after_ms, or its default while healing is off.
HealTime heal_delay(const Topology& topology);

/// The nodes that do not answer, and have a durable copy without a stand-in.
std::size_t count_silent_nodes(const Topology& topology, const NodeSurvey& answering);

}  // namespace dkv
