#include "gateway/common/diagnosis/advice/node_choice.hpp"

#include "actors/store/disk_level.hpp"
#include "gateway/common/diagnosis/findings/sick_findings.hpp"
#include "topology/members.hpp"
#include "topology/zones.hpp"

namespace dkv {

NodeSurvey survey_of(const ClusterView& view) {
  const auto sick = find_sick_nodes(view);
  NodeSurvey survey;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    const NodeId node = answer.node->id;
    const NodeHealth health = answer.status->health.value_or(NodeHealth{});
    const DiskLevel level = DiskLevel::of(health.free_bytes, health.disk_bytes);
    const Keeper* keeper = find_keeper(*view.topology, node);
    // A status does not name the keeper's folder. Any will do, because these plans are never proposed.
    NodeFacts facts{keeper != nullptr ? keeper->incarnation : 1, health.free_bytes, health.disk_bytes,
                    level.room < level.reserve};
    if (health.disk_bytes == 0) facts.fitness = Fitness::doubtful;
    if (sick.contains(node)) facts.fitness = Fitness::sick;
    for (const MemberStatus& copy : answer.status->members)
      facts.copy_bytes[copy.shard_name] = copy.usage.live_bytes + copy.usage.log_bytes;
    survey[node] = std::move(facts);
  }
  return survey;
}

NewCopy further_copy(const Capacity& capacity, const ShardInfo& shard) {
  return {&shard, staying_copies(capacity.topology(), shard), capacity.bytes_of(shard.id),
          NodeObstacle::unreported};
}

std::string explain_no_place(const Capacity& capacity, const NewCopy& copy) {
  return "No suitable node can take a copy: " + describe_obstacles(capacity, copy) + ".";
}

}  // namespace dkv
