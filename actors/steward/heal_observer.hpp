// Gathers the facts for heal_plan(): which nodes answer, and for how long copies and keepers have been
// missing or well. All of it is in memory, so a restart only delays healing. It asks other nodes only while
// something is amiss.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"
#include "topology/plan/heal_plan.hpp"

namespace dkv {

class NodeVerdicts;

class HealObserver {
 public:
  /// `process` marks its questions.
  HealObserver(NodeId self, std::uint64_t process, const RegisterRules& rules,
               std::shared_ptr<const NodeVerdicts> verdicts)
      : self_(self), process_(process), rules_(rules), verdicts_(std::move(verdicts)) {}

  /// Call with each new topology, before the functions below.
  void on_topology(TopologyPtr topology);
  void on_node(NodeId node, const peer::NodeState& state, TimePoint now);
  void on_member(const MemberStatus& status, TimePoint now);
  void on_keepers(const std::vector<KeeperStatus>& keepers);
  void note_failed_stand_in(NodeId node) { ++failed_stand_ins_[node]; }
  void note_return(ShardId shard) { ++shards_.at(shard).returns; }

  /// Counts `elapsed`, and asks again.
  void tick(Duration elapsed, TimePoint now, Effects& out);
  /// An isolated node cannot tell who is missing.
  void restart_counts();

  /// Nothing while all is well, and until the nodes have had time to answer.
  std::optional<HealFacts> facts(TimePoint now) const;

 private:
  struct Copy {
    Attendance attendance{};
    std::uint64_t least_lag = UINT64_MAX;  // in events, since it last answered again
    Seq durable{};
    TimePoint advances_until{};
    Duration excused{};  // as catching up
  };
  struct Shard {
    std::map<NodeId, Copy> copies{};
    std::uint64_t change = 0;
    Duration calm{};
    unsigned returns = 0;
    TimePoint serves_until{};  // this node, as its primary
    std::uint64_t bytes = 0;
    bool is_damaged = false;
  };
  struct Answer {
    peer::NodeState state;
    TimePoint at;
  };

  std::optional<NodeFacts> facts_of(NodeId node, TimePoint now) const;
  bool has_survey(TimePoint now) const;
  bool needs_care(const ShardInfo& shard) const;
  void count_copies(const ShardInfo& info, Shard& shard, Duration elapsed, TimePoint now) const;
  void count(Attendance& attendance, Duration elapsed) const;

  NodeId self_;
  std::uint64_t process_;
  RegisterRules rules_;
  std::shared_ptr<const NodeVerdicts> verdicts_;
  TopologyPtr topology_;
  std::map<ShardId, Shard> shards_;  // with a copy on this node
  std::map<NodeId, Attendance> keepers_;
  std::map<NodeId, Answer> answers_;
  std::map<NodeId, unsigned> failed_stand_ins_;
  std::optional<TimePoint> surveys_since_;
};

}  // namespace dkv
