#include "gateway/common/diagnosis/diagnosis.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/findings/disk_findings.hpp"
#include "gateway/common/diagnosis/findings/keeper_findings.hpp"
#include "gateway/common/diagnosis/findings/node_findings.hpp"
#include "gateway/common/diagnosis/findings/outage_findings.hpp"
#include "gateway/common/diagnosis/findings/quota_findings.hpp"
#include "gateway/common/diagnosis/findings/release_findings.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "gateway/common/diagnosis/findings/transaction_findings.hpp"
#include "gateway/common/diagnosis/findings/zone_findings.hpp"
#include "gateway/common/diagnosis/measures/moves.hpp"
#include "gateway/common/diagnosis/measures/primary_spread.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "messages/text/size_text.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/plan/choose_keeper.hpp"

namespace dkv {

namespace {

/// What the nodes say of themselves as a whole.
void add_reported_problems(const ClusterView& view, Diagnosis& diagnosis) {
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const NodeCondition& problem : node_problems_of(*answer.status)) {
      Finding finding = finding_from(problem);
      finding.subject.node = answer.node->name;
      finding.what.insert(0, "node " + answer.node->name + ": ");
      diagnosis.add(std::move(finding));
    }
  }
}

void add_problems(const ClusterView& view, Diagnosis& diagnosis) {
  // The other findings follow from this one, and their advice would mislead.
  if (const auto lost = find_lost_keepers(view); lost && view.silent_nodes().empty())
    return diagnosis.add(finding_from(lost->problem));
  add_damage_findings(view, diagnosis);
  add_node_findings(view, diagnosis);
  add_reported_problems(view, diagnosis);
  add_outage_findings(view, diagnosis);
}

/// A shard that has no share of the slots yet, or is to have none any more.
Finding zero_weight_notice(const ClusterView& view, const ShardInfo& shard) {
  const std::size_t slots = view.slots_of(shard.id);
  const SlotMap& goal = view.topology->goal;
  // The topology does not record the weight that the shard had, or was to get.
  constexpr const char* kWeightNote = "with weight 1, unless you add --weight N";
  const auto remove = AdvisedCommand::for_cluster({"shard", "remove", shard.name, "--if-exists"});
  AdvisedCommand::Words add{"shard", "add", shard.name, view.name_of(shard.primary)};
  Finding finding{FindingCode::shard_changing, {.shard = shard.name}, "Shard " + shard.name};
  if (slots == 0) {
    for (const NodeId replica : shard.replicas) add.push_back(view.name_of(replica));
    if (shard.store == StoreKind::memory) add.emplace_back("--volatile");
    finding.what += " has no slots: it is being added or removed.";
    finding.actions = {{"If its removal was interrupted, run:", remove},
                       {"If its addition was interrupted, run:", AdvisedCommand::for_cluster(add), kWeightNote}};
  } else if (std::find(goal.begin(), goal.end(), shard.id) == goal.end()) {
    finding.what += " is being removed and still has " + std::to_string(slots) + " slots.";
    finding.actions.push_back({"To finish, run:", remove});
  } else {
    finding.what += " was being removed and still has " + std::to_string(slots) + " slots: migration was stopped.";
    finding.actions = {{.text = "To continue, run:", .command = AdvisedCommand::for_cluster({"rebalance"})},
                       {"To keep the shard, run:", AdvisedCommand::for_cluster(add), kWeightNote}};
  }
  return finding;
}

/// Giving up nodes can leave a single keeper, and no others are appointed automatically.
void add_keeper_notice(const ClusterView& view, Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  if (topology.keepers.size() > 1 || !has_register_restarted(topology)) return;
  std::vector<NodeId> keepers{topology.keepers.front().node};
  const NodeSurvey nodes = survey_of(view);
  if (!nodes.contains(keepers.front())) return;
  const std::string& keeper = view.name_of(keepers.front());
  AdvisedCommand::Words command{"node", "keepers", keeper};
  while (keepers.size() < 3) {
    const auto next = choose_keeper(topology, nodes, keepers);
    if (!next) return;
    keepers.push_back(*next);
    command.push_back(view.name_of(*next));
  }
  diagnosis.add({.code = FindingCode::single_keeper,
                 .subject = {keeper},
                 .what = keeper + " is the only keeper.",
                 .impact = {"No failover is possible while it is down."},
                 .actions = {{"To have three, run:", AdvisedCommand::for_cluster(command)}}});
}

/// These often pass by themselves.
void add_capacity_notices(const Answer& node, Diagnosis& diagnosis) {
  constexpr std::uint64_t kNotableUnusedBytes = std::uint64_t{128} << 20;
  if (!node.status || !node.status->usage) return;
  const std::string& name = node.node->name;
  if (const NodeUsage& usage = *node.status->usage; usage.memory_used > usage.memory_budget) {
    diagnosis.add({.code = FindingCode::memory_over_budget,
                   .subject = {name},
                   .what = "Node " + name + " uses " + format_size(usage.memory_used) +
                           " of memory, above its budget of " + format_size(usage.memory_budget) + ".",
                   .actions = {{"If this lasts, raise --memory or move shards to other nodes."}}});
  }
  if (const auto& threads = node.status->threads; threads && !threads->advice.empty())
    diagnosis.add({FindingCode::thread_full, {name}, "On node " + name + ", " + threads->advice});
  for (const MemberStatus& member : node.status->members) {
    const ShardUsage& usage = member.usage;
    if (usage.is_compacting || is_damaged(member) ||
        usage.allocated_bytes < 3 * usage.live_bytes + kNotableUnusedBytes)
      continue;
    diagnosis.add({.code = FindingCode::space_unused,
                   .subject = {name, member.shard_name},
                   .what = "Shard " + member.shard_name + " on " + name + " has " +
                           format_size(usage.allocated_bytes - usage.live_bytes) + " of unused disk space.",
                   .actions = {{"To free it now, run:",
                                AdvisedCommand::for_cluster({"compact", "--shard", member.shard_name, "--on", name})}}});
  }
}

/// Behind NAT, this machine may not reach the addresses that the topology gives to clients.
void add_address_warnings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const Answer& answer : view.answers) {
    const NodeInfo& node = *answer.node;
    if (!answer.status || answer.detour.empty()) continue;
    diagnosis.add(
        {.code = FindingCode::client_address_unreachable,
         .subject = {node.name},
         .what = node.name + " answers at " + answer.detour + ", but not at its client address " + node.rpc + ".",
         .impact = {"Other commands and the client libraries cannot use it from here."}});
  }
}

void add_shard_notices(const ClusterView& view, Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  for (const Move& move : moves_of(view)) {
    Finding notice{FindingCode::slots_moving, {.shard = move.to->name}, "Migrating " + describe(move) + "."};
    const auto is_stopped = [&](const ShardInfo* shard) { return !view.takes_writes(shard->id) && outage_of(view, *shard); };
    if (!view.has_register_majority() || is_stopped(move.from) || is_stopped(move.to)) notice.cause = Cause::outage();
    diagnosis.add(std::move(notice));
  }
  if (const std::string rate = describe_rate(topology); !rate.empty()) {
    diagnosis.add({.code = FindingCode::migration_limited,
                   .what = "Migration is " + rate + ".",
                   .actions = {{.text = "For normal speed, run:", .command = AdvisedCommand::for_cluster({"rebalance", "--resume"})}}});
  }
  for (const ShardInfo& shard : topology.shards) {
    if (shard.weight == 0) diagnosis.add(zero_weight_notice(view, shard));
    if (shard.store != StoreKind::memory) continue;
    diagnosis.add({FindingCode::shard_volatile,
                   {.shard = shard.name},
                   "Shard " + shard.name +
                       " is volatile: its data is in memory only, and is lost if all its nodes stop."});
  }
}

void add_node_notices(const ClusterView& view, Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  for (const NodeId id : topology.leaving) {
    const std::string& name = view.name_of(id);
    const std::string duties = duties_of(topology, id);
    diagnosis.add({.code = FindingCode::node_leaving,
                   .subject = {name},
                   .what = "Node " + name + " is being removed" + (duties.empty() ? "" : " and is still ") + duties + ".",
                   .actions = {{"To finish, run:", AdvisedCommand::for_cluster({"node", "remove", name, "--if-exists"})}}});
  }
  for (const NodeId id : topology.drained) {
    const std::string& name = view.name_of(id);
    diagnosis.add({.code = FindingCode::node_drained,
                   .subject = {name},
                   .what = "Node " + name + " is drained: it gets no primaries and no new copies.",
                   .actions = {{"To end that, run:", AdvisedCommand::for_cluster({"node", "undrain", name})}}});
  }
}

}  // namespace

std::vector<std::string> Diagnosis::lines(Severity severity) const {
  std::vector<std::string> texts;
  for (const Finding& finding : findings) {
    if (std::max(finding.severity(), Severity::problem) == severity) texts.push_back(one_line(finding));
  }
  return texts;
}

bool accepts_all_writes(const ClusterView& view) {
  return std::ranges::all_of(view.topology->shards, [&](const ShardInfo& shard) {
    return view.takes_writes(shard.id) || view.slots_of(shard.id) == 0;
  });
}

Diagnosis diagnose(const ClusterView& view, std::uint64_t now_ms) {
  Diagnosis diagnosis;
  diagnosis.is_writable = accepts_all_writes(view);
  add_zone_warnings(view, diagnosis);
  add_address_warnings(view, diagnosis);
  add_scrub_warnings(view, now_ms, diagnosis);
  add_disk_warnings(view, diagnosis);
  for (Finding& warning : backup_warnings(view)) diagnosis.add(std::move(warning));
  for (Finding& warning : memory_warnings(view)) diagnosis.add(std::move(warning));
  if (auto warning = single_copy_warning(view)) diagnosis.add(std::move(*warning));
  add_keeper_notice(view, diagnosis);
  for (const Answer& node : view.answers) add_capacity_notices(node, diagnosis);
  add_shard_notices(view, diagnosis);
  add_node_notices(view, diagnosis);
  add_problems(view, diagnosis);
  link_disk_warnings(diagnosis);
  add_spread_notice(view, diagnosis);
  add_transaction_findings(view, diagnosis);
  add_quota_findings(view, diagnosis);
  add_release_findings(view, diagnosis);
  return diagnosis;
}

}  // namespace dkv
