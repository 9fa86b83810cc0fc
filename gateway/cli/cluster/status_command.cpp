// `distrikv status`: prints a ClusterView and its Diagnosis as a table or as JSON.
#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>
#include <map>
#include <optional>
#include <unistd.h>
#include <utility>

#include "gateway/cli/cluster/finding_view.hpp"
#include "gateway/cli/cluster/prose.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/diagnosis.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/findings/restore_findings.hpp"
#include "gateway/common/diagnosis/findings/security_findings.hpp"
#include "gateway/common/diagnosis/findings/slow_findings.hpp"
#include "gateway/common/diagnosis/findings/transaction_findings.hpp"
#include "gateway/common/diagnosis/measures/port_probe.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "gateway/common/diagnosis/report.hpp"
#include "messages/compat.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

namespace {

Cell sync_cell(const ClusterView& view, const ShardInfo& shard, NodeId node) {
  const SyncState state = view.sync_state(shard, node);
  // Only a majority of the keepers can take a dead node out of the in-sync set.
  if (state == SyncState::in_sync && view.member(node, shard.id) == nullptr) return {"was", Tone::warning};
  if (state == SyncState::in_sync && view.server_of(shard.id) == nullptr &&
      write_risk(view, shard, node) != WriteRisk::no)
    return {"was", Tone::warning};
  if (state == SyncState::in_sync) return {"yes", Tone::good};
  return {state == SyncState::joining ? "joining" : "no", Tone::warning};
}

Cell lease_cell(const MemberStatus& member) {
  if (!member.primary) return {"-"};
  if (!member.leased) return {"none", Tone::bad};
  return {member.lease_ms == 0 ? "not needed" : std::to_string(member.lease_ms) + " ms", Tone::good};
}

/// Volatile shards report no sizes.
Cell disk_cell(const ShardUsage& usage) {
  if (usage.allocated_bytes == 0) return {"-"};
  return {format_size(usage.live_bytes) + " / " + format_size(usage.allocated_bytes) +
          (usage.is_compacting ? ", compacting" : "")};
}

Cell scrub_cell(const MemberStatus& member, std::uint64_t now_ms) {
  if (is_damaged(member)) return {"damaged", Tone::bad};
  if (member.scrubbed_ms == 0) return {"-"};
  return {format_age(now_ms - std::min(now_ms, member.scrubbed_ms)) + " ago"};
}

void add_row(Table& table, const ClusterView& view, const ShardInfo& shard, const NodeInfo& node,
             std::uint64_t now_ms) {
  const MemberStatus* member = view.member(node.id, shard.id);
  if (member == nullptr) {
    const Cell state{view.answers_at(node.id) ? "missing" : "unreachable", Tone::bad};
    const bool leads = shard.primary == node.id;
    std::vector<Cell> row{{node.name}, {shard.name}, {leads ? "primary" : "replica"}, state};
    if (!leads) row.insert(row.end(), {{"-"}, {"-"}, {"-"}, {"-"}, sync_cell(view, shard, node.id)});
    return table.add(std::move(row));
  }
  const bool is_bad = is_damaged(*member) || compat::state_of(*member) == compat::State::failed;
  const Tone tone = is_bad ? Tone::bad
                    : member->ready && !is_read_only(*member) && !compat::lacks_copies(*member)
                        ? Tone::good
                        : Tone::warning;
  const std::uint64_t lag = lag_of(*member);
  table.add({{node.name},
             {shard.name},
             {member->primary ? "primary" : "replica"},
             {member->state, tone},
             {std::to_string(member->epoch.value)},
             {std::to_string(member->head.value)},
             {std::to_string(member->commit.value)},
             {member->primary ? "-" : std::to_string(lag), lag > 0 ? Tone::warning : Tone::plain},
             member->primary ? Cell{"-"} : sync_cell(view, shard, node.id),
             lease_cell(*member),
             disk_cell(member->usage),
             scrub_cell(*member, now_ms)});
}

void print_table(const ClusterView& view, std::uint64_t now_ms, bool is_wide) {
  Table table({"NODE", "SHARD", "ROLE", "STATE", "EPOCH", "HEAD", "COMMIT", "LAG", "IN SYNC", "LEASE",
               "LIVE / ALLOCATED", "SCRUBBED"});
  for (const Answer& answer : view.answers) {
    bool placed = false;
    for (const ShardInfo& shard : view.topology->shards) {
      if (!is_member(shard, answer.node->id)) continue;
      add_row(table, view, shard, *answer.node, now_ms);
      placed = true;
    }
    if (placed) continue;
    const Cell state = answer.status ? Cell{"running", Tone::good} : Cell{"unreachable", Tone::bad};
    table.add({{answer.node->name}, {"-"}, {"-"}, state});
  }
  if (!is_wide) {
    for (const char* column : {"EPOCH", "HEAD", "COMMIT", "LEASE"}) table.drop_column(column);
    for (const char* column : {"SCRUBBED", "LIVE / ALLOCATED"}) {
      if (table.width() > kTerminalColumns) table.drop_column(column);
    }
  }
  table.print();
}

void print_keepers(const ClusterView& view) {
  const Topology& topology = *view.topology;
  std::string names;
  for (const Keeper& keeper : topology.keepers)
    names += (names.empty() ? "" : ", ") + view.name_of(keeper.node);
  const std::size_t seats = topology.keepers.size();
  print_prose("Topology version " + std::to_string(topology.version) + "; keepers " + names + ": " +
              std::to_string(seats - view.missing_keepers().size()) + " of " + std::to_string(seats) +
              " reachable.");
}

void print_redundancy(const Topology& topology) {
  std::map<std::string, std::vector<std::string>> zones;
  for (const NodeInfo& node : topology.nodes) {
    if (!node.zone.empty()) zones[node.zone].push_back(node.name);
  }
  for (const auto& [zone, nodes] : zones) print_prose("Zone " + zone + ": " + list(nodes) + ".");
  if (topology.min_in_sync > 1) std::printf("Writes need %u copies in sync.\n", topology.min_in_sync);
}

void print_counts(const ClusterView& view) {
  std::uint64_t commits = 0;
  std::uint64_t restarts = 0;
  KeyLeaseStatus leases;
  for (const ShardInfo& shard : view.topology->shards) {
    const ShardCounts counts = counts_of(view, shard.id);
    commits += counts.transactions.commits;
    restarts += counts.transactions.restarts;
    leases.leases += counts.leases.leases;
    leases.attached_keys += counts.leases.attached_keys;
    leases.expired += counts.leases.expired;
  }
  if (commits + restarts != 0) {
    std::printf("Transactions across shards: %s committed, %s restarted, since the nodes started.\n",
                std::to_string(commits).c_str(), std::to_string(restarts).c_str());
  }
  if (leases != KeyLeaseStatus{}) {
    std::printf("Leases of clients: %s. Attached keys: %s. Expired since the nodes started: %s.\n",
                std::to_string(leases.leases).c_str(), std::to_string(leases.attached_keys).c_str(),
                std::to_string(leases.expired).c_str());
  }
}

bool has_critical_finding(const Diagnosis& diagnosis) {
  return std::ranges::count(diagnosis.findings, Severity::critical, &Finding::severity) > 0;
}

/// The last line. Scripts wait for "All is well", so a pipe gets it whatever the warnings, and nothing else.
void print_verdict(const ClusterView& view, const Diagnosis& diagnosis) {
  const auto& shards = view.topology->shards;
  const auto served =
      std::ranges::count_if(shards, [&](const ShardInfo& shard) { return view.server_of(shard.id) != nullptr; });
  const std::string counts = ": " + std::to_string(view.answers.size() - view.silent_nodes().size()) + " of " +
                             std::to_string(view.answers.size()) + " nodes reachable, " + std::to_string(served) +
                             " of " + std::to_string(shards.size()) + " shards available.";
  const bool is_well = diagnosis.is_writable && !diagnosis.has_problems();
  if (isatty(STDOUT_FILENO) == 0) {
    if (is_well) print_escaped("All is well" + counts);
    return;
  }
  const std::size_t warnings = diagnosis.lines(Severity::warning).size();
  Cell verdict{"All is well", Tone::good};
  if (!diagnosis.is_writable) {
    verdict = {served == 0 ? "No shard serves" : "Some requests fail", Tone::bad};
  } else if (!is_well) {
    verdict = has_critical_finding(diagnosis)
                  ? Cell{"Critical, but every shard accepts writes", Tone::bad}
                  : Cell{"Degraded, but every shard accepts writes", Tone::warning};
  } else if (warnings > 0) {
    verdict.text += " apart from " + std::to_string(warnings) + (warnings == 1 ? " warning" : " warnings");
    verdict.tone = Tone::warning;
  }
  std::printf("\n%s%s\n", paint(verdict.text, verdict.tone, true).c_str(), counts.c_str());
}

void print_cluster_summary(const ClusterView& view, const SecurityFindings& security) {
  const Topology& topology = *view.topology;
  std::printf("\n");
  print_keepers(view);
  print_redundancy(topology);
  if (topology.nodes.size() > 1) {
    for (const std::string& line : healing_summary(view)) print_prose(line);
  }
  print_counts(view);
  if (!security.summary.empty()) print_prose(security.summary);
}

void print_diagnosis(const ClusterView& view, const Diagnosis& diagnosis, const GlobalOptions& options, bool shows_all) {
  const bool is_terminal = isatty(STDOUT_FILENO) != 0;
  const std::vector<FoldedFinding> folded = fold_findings(view, diagnosis);
  is_terminal && !shows_all ? print_folded_findings(folded, options) : print_findings(diagnosis, options);
  print_verdict(view, diagnosis);
  // It may have scrolled out of view.
  if (is_terminal && !shows_all && folded.size() > 2 && diagnosis.has_problems())
    print_prose("Start with the first finding: " + as_sentence(folded.front().finding.what));
}

/// Leaves its client in `observer`, for further questions.
Result<ClusterView> look_once(const GlobalOptions& options, std::optional<Observer>& observer) {
  const auto made = client_options(options);
  if (!made) return made.error();
  observer.emplace(*made).allow_detours();
  return look_at_cluster(*observer, StatusDetail::usage);
}

/// Nodes that have just started are a moment apart: they have different topologies, or replicas still join.
bool is_settling(const ClusterView& view) {
  constexpr std::array kPassing{FindingCode::node_starting,  FindingCode::node_isolated,   FindingCode::topology_outdated,
                                FindingCode::keeper_joining, FindingCode::keeper_cut_off,  FindingCode::keeper_unreachable,
                                FindingCode::copy_missing,   FindingCode::copy_not_ready,  FindingCode::copy_problem,
                                FindingCode::replica_behind, FindingCode::replica_not_heard};
  const auto may_pass = [&](const Finding& finding) { return std::ranges::count(kPassing, finding.code) > 0; };
  return view.silent_nodes().empty() && std::ranges::any_of(diagnose(view, 0).findings, may_pass);
}

/// Returns the last result at the timeout. Each attempt chooses its seeds again, since other nodes may have started.
Result<ClusterView> await_writable(GlobalOptions options, std::optional<Observer>& observer) {
  constexpr std::chrono::milliseconds kInterval{100};
  constexpr std::chrono::seconds kSettlingTime{3};
  const Wait wait("the shards", options.timeout ? *options.timeout : std::chrono::nanoseconds::max());
  const Wait silence(Wait::kSilent, kDefaultTimeout);
  Wait settling(Wait::kSilent, kSettlingTime);
  if (options.timeout > kDefaultTimeout) options.timeout.reset();  // a dead node would use all of it
  for (bool has_warned = false;;) {
    Result<ClusterView> view = Error{Errc::unavailable, kNoDefaultNode};
    if (has_nodes_to_contact(options)) view = look_once(options, observer);
    const bool is_writable = view && accepts_all_writes(*view);
    if (!is_writable) settling.restart();
    const bool is_final = view ? is_writable && !(settling.has_time() && is_settling(*view))
                               : exit_code_of(view.error().code) != kUnavailable;
    if (is_final || !wait.try_pause(kInterval)) return view;
    if (!view && !silence.has_time() && !std::exchange(has_warned, true))
      warn("waiting for the cluster: " + view.error().message);
  }
}

class StatusCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "status",
            .summary = "Show cluster health, problems and how to fix them",
            .details =
                "With credentials, which need the role monitor or admin, it also shows when certificates "
                "expire and which ports are still open.",
            .examples =
                "distrikv status\n"
                "distrikv status --wait --timeout 1m\n"
                "distrikv status --json --timeout 1\n",
            .exit_codes =
                "0 every shard with slots accepts writes, 1 they do, but a finding is critical (not with "
                "--wait), 2 usage error or credentials refused, 3 a shard is unavailable or read-only, or no "
                "node is reachable"};
  }

  void declare(Usage& usage) override {
    usage.flag("--wide", is_wide_, "Show all columns, as in a pipe or a file");
    usage.flag("--all", shows_all_, "Show each finding, and not one for each cause");
    usage.flag("--wait", waits_, "First wait until every shard accepts writes: for --timeout if it is set, else without a limit");
  }

  Result<int> run(const GlobalOptions& options) override {
    std::optional<Observer> observer;
    auto view = waits_ ? await_writable(options, observer) : look_once(options, observer);
    if (!view) return view.error();
    probe_silent_nodes(*view);
    Observer& client = *observer;
    const std::time_t now = std::time(nullptr);
    const auto now_ms = static_cast<std::uint64_t>(now) * 1000;
    Diagnosis diagnosis = diagnose(*view, now_ms);
    const auto credentials = read_client_credentials(credentials_path(options));
    const SecurityFindings security =
        inspect_security(*view, credentials ? credentials->ca_pem : "", CaOwner::user, now);
    diagnosis.add_all(security.findings);
    add_unfinished_restore(client, *view, diagnosis);
    add_slow_findings(*view, ask_for_slowness(client, *view, false), diagnosis);
    add_lost_packets(client, *view, diagnosis);
    if (options.json) {
      print(report_json(*view, diagnosis));
    } else {
      print_table(*view, now_ms, is_wide_ || isatty(STDOUT_FILENO) == 0);
      print_cluster_summary(*view, security);
      print_diagnosis(*view, diagnosis, options, shows_all_);
    }
    if (!diagnosis.is_writable) return kUnavailable;
    // The caller of --wait asks only whether it can write.
    return has_critical_finding(diagnosis) && !waits_ ? kProblems : kOk;
  }

 private:
  bool is_wide_ = false;
  bool waits_ = false;
  bool shows_all_ = false;
};

}  // namespace

void add_status_command(Commands& commands) { add<StatusCommand>(commands); }

}  // namespace dkv::cli
