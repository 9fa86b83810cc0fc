#include "gateway/common/diagnosis/report.hpp"

#include <algorithm>
#include <array>

#include "actors/runtime/measures.hpp"
#include "actors/runtime/request_thread.hpp"
#include "gateway/common/diagnosis/advice/folding.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/findings/quota_findings.hpp"
#include "gateway/common/diagnosis/findings/transaction_findings.hpp"
#include "gateway/common/diagnosis/measures/moves.hpp"
#include "gateway/common/diagnosis/measures/primary_spread.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "gateway/common/json/cluster_json.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

using Report = nlohmann::ordered_json;

Report report_move(const Move& move) {
  const MemberStatus none;
  const MemberStatus& taker = move.taker != nullptr ? *move.taker : none;
  return {{"from", move.from->name},
          {"to", move.to->name},
          {"slot_count", move.slots},
          {"copied_records", taker.copied_records},
          {"copied_bytes", taker.copied_bytes},
          {"records_to_come", compat::records_to_migrate(taker)},
          {"waits_until", move.awaits}};
}

Report report_replica(const ClusterView& view, const ShardInfo& shard, NodeId node) {
  const SyncState sync = view.sync_state(shard, node);
  Report json{{"node", view.name_of(node)},
              {"sync", sync == SyncState::in_sync   ? "in_sync"
                       : sync == SyncState::joining ? "joining"
                                                    : "behind"}};
  if (const MemberStatus* member = view.member(node, shard.id)) json["lag_events"] = lag_of(*member);
  if (is_stand_in(shard, node)) json["stands_in_for"] = view.name_of(pair_of(shard, node)->original);
  return json;
}

/// The size is that of the most advanced copy, normally the primary's. Any copy may know the last backup.
void report_shard_usage(const ClusterView& view, const ShardInfo& shard, Report& json) {
  const MemberStatus* newest = nullptr;
  std::uint64_t backed_up_ms = 0;
  for (const Answer& answer : view.answers) {
    const MemberStatus* member = view.member(answer.node->id, shard.id);
    if (member == nullptr || !answer.status->usage) continue;
    backed_up_ms = std::max(backed_up_ms, member->usage.backed_up_ms);
    if (newest == nullptr || member->primary || (!newest->primary && member->head > newest->head))
      newest = member;
  }
  if (newest == nullptr) return;
  json["usage"] = {
      {"keys", newest->usage.keys}, {"bytes", newest->usage.bytes}, {"backed_up_ms", backed_up_ms}};
}

Report report_shard(const ClusterView& view, const ShardInfo& shard) {
  Report json{{"name", shard.name},
              {"served", view.server_of(shard.id) != nullptr},
              {"writable", view.takes_writes(shard.id)},
              {"primary", view.name_of(shard.primary)},
              {"epoch", shard.epoch.value},
              {"in_sync", Report::array()},
              {"replicas", Report::array()},
              {"weight", shard.weight},
              {"slot_count", view.slots_of(shard.id)}};
  for (const NodeId node : shard.in_sync) json["in_sync"].push_back(view.name_of(node));
  for (const NodeId node : shard.replicas) json["replicas"].push_back(report_replica(view, shard, node));
  const Tolerance tolerance = tolerance_of(view, shard);
  json["can_lose"] = {{"writes", tolerance.writes}, {"data", tolerance.data}};
  if (view.server_of(shard.id) == nullptr) json["writes_at_risk"] = name_of(write_risk(view, shard));
  const ShardCounts counts = counts_of(view, shard.id);
  json["transactions"] = http::transactions_json(counts.transactions);
  json["leases"] = http::leases_json(counts.leases);
  report_shard_usage(view, shard, json);
  return json;
}

Report report_node_usage(const NodeUsage& usage) {
  Report bounds = Report::array();
  for (const Duration bound : Times::kBounds)
    bounds.push_back(std::chrono::duration_cast<std::chrono::microseconds>(bound).count());
  return {{"uptime_ms", usage.uptime_ms},
          {"reads", usage.reads},
          {"writes", usage.writes},
          {"errors", usage.errors},
          {"latency_counts", usage.latency},
          {"latency_bounds_us", std::move(bounds)},
          {"memory_used_bytes", usage.memory_used},
          {"memory_budget_bytes", usage.memory_budget}};
}

Report report_threads(const std::vector<ThreadStatus>& threads) {
  Report json = Report::array();
  for (const ThreadStatus& thread : threads) {
    json.push_back({{"name", request_thread_name(json.size())},
                    {"cpu_ms", thread.cpu_ms},
                    {"busy_ms", thread.busy_ms},
                    {"requests", thread.requests},
                    {"queued_requests", thread.queued_calls},
                    {"shards", thread.shards},
                    {"primaries", thread.primaries}});
  }
  return json;
}

Report report_node(const Answer& answer) {
  Report json{{"name", answer.node->name},
              {"zone", answer.node->zone},
              {"http", answer.node->http},
              {"rpc", answer.node->rpc},
              {"reachable", answer.status.has_value()}};
  if (!answer.status) {
    json["error"] = answer.status.error().message;
    return json;
  }
  json["status"] = Report::parse(http::status_json(*answer.status));
  if (const auto& usage = answer.status->usage) json["usage"] = report_node_usage(*usage);
  if (const auto& threads = answer.status->threads) json["threads"] = report_threads(threads->each);
  return json;
}

Report report_subject(const FindingSubject& subject) {
  Report json = Report::object();
  if (!subject.node.empty()) json["node"] = subject.node;
  if (!subject.shard.empty()) json["shard"] = subject.shard;
  if (!subject.user.empty()) json["user"] = subject.user;
  if (subject.quota) set_bytes(json, "quota", *subject.quota);
  return json;
}

Report report_finding(const Finding& finding) {
  constexpr std::array kRisks{"none", "lasting", "data_loss"};
  Report actions = Report::array();
  for (const Remedy& action : finding.actions) {
    actions.push_back({{"text", action.text},
                       {"command", action.command.text()},
                       {"note", action.note},
                       {"risk", kRisks.at(static_cast<std::size_t>(action.risk))}});
  }
  return {{"code", name_of(finding.code)},
          {"severity", name_of(finding.severity())},
          {"subject", report_subject(finding.subject)},
          {"what", as_sentence(finding.what)},
          {"details", finding.details},
          {"impact", finding.impact},
          {"automatic", finding.automatic},
          {"actions", std::move(actions)}};
}

/// Adds `findings`, and the `causes` that some of them are folded under.
void report_findings(const ClusterView& view, const Diagnosis& diagnosis, Report& json) {
  std::vector<FoldedFinding> causes = fold_findings(view, diagnosis);
  std::erase_if(causes, [](const FoldedFinding& one) { return one.parts.empty(); });
  json["findings"] = Report::array();
  for (const Finding& finding : by_severity(diagnosis.findings)) {
    Report entry = report_finding(finding);
    for (std::size_t i = 0; i < causes.size(); ++i) {
      if (std::ranges::find(causes[i].parts, finding) != causes[i].parts.end()) entry["cause"] = i;
    }
    json["findings"].push_back(std::move(entry));
  }
  json["causes"] = Report::array();
  for (const FoldedFinding& cause : causes) json["causes"].push_back(report_finding(cause.finding));
}

}  // namespace

Report report_json(const ClusterView& view, const Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  Report json{{"cluster", topology.name},        {"topology_version", topology.version},
              {"shards", Report::array()},       {"keepers", Report::array()},
              {"nodes", Report::array()},        {"moves", Report::array()},
              {"move_rate", topology.move_rate}, {"leaving", Report::array()}};
  for (const ShardInfo& shard : topology.shards) json["shards"].push_back(report_shard(view, shard));
  for (const Keeper& keeper : topology.keepers) {
    const std::string& name = view.name_of(keeper.node);
    json["keepers"].push_back({{"node", name}, {"reached_by", view.reached_by(name)}});
  }
  for (const Answer& answer : view.answers) json["nodes"].push_back(report_node(answer));
  for (const Move& move : moves_of(view)) json["moves"].push_back(report_move(move));
  for (const NodeId node : topology.leaving) json["leaving"].push_back(view.name_of(node));
  json["primary_moves"] = Report::array();
  for (const auto& [shard, to] : primary_moves(view)) {
    json["primary_moves"].push_back(
        {{"shard", shard->name}, {"from", view.name_of(shard->primary)}, {"to", view.name_of(to)}});
  }
  for (const char* name : {"drained", "sick"}) json[name] = Report::array();
  for (const NodeId node : topology.drained) json["drained"].push_back(view.name_of(node));
  for (const auto& [name, problem] : diagnosis.nodes) {
    if (!problem.ailments.empty()) json["sick"].push_back(name);
  }
  json["healing"] = healing_json(view);
  json["writable"] = diagnosis.is_writable;
  json["writes_at_risk"] = name_of(write_risk(view));
  json["problems"] = diagnosis.lines(Severity::problem);
  json["warnings"] = diagnosis.lines(Severity::warning);
  json["min_in_sync"] = topology.min_in_sync;
  json["quotas"] = http::quotas_json(quotas_of(view), true);
  json["notices"] = diagnosis.lines(Severity::notice);
  report_findings(view, diagnosis, json);
  return json;
}

}  // namespace dkv
