#include "gateway/cli/cluster/quota_change.hpp"

#include <algorithm>
#include <chrono>
#include <functional>

#include "gateway/cli/cluster/layout_change.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/findings/quota_findings.hpp"
#include "topology/plan/quota_plan.hpp"

namespace dkv::cli {

namespace {

/// A dead node delays each look at the cluster by this much.
constexpr std::chrono::milliseconds kQuotaNodeDeadline{2'000};
constexpr std::chrono::milliseconds kQuotaLookInterval{100};
constexpr std::chrono::seconds kQuotaProgressInterval{2};

Result<ClientOptions> quota_observer_options(const GlobalOptions& options) {
  const auto made = client_options(options);
  if (!made) return made.error();
  return with_deadline(*made, std::min(made->deadline, kQuotaNodeDeadline));
}

Result<ClusterView> look_at_quotas(const GlobalOptions& options) {
  const auto made = quota_observer_options(options);
  if (!made) return made.error();
  Observer observer(*made);
  const Wait wait("a node", options.timeout.value_or(kDefaultTimeout));
  while (true) {
    auto view = look_at_cluster(observer);
    if (view && view->silent_nodes().size() == view->answers.size())
      view = Error{Errc::unavailable, "no node is reachable"};
    if (view || view.error().code != Errc::unavailable || !wait.try_pause(kQuotaLookInterval)) return view;
  }
}

/// Whether `holds` is true of each answering node that serves a shard or gets topology changes.
bool holds_at_nodes(const ClusterView& view, const std::function<bool(const NodeStatus&)>& holds) {
  return std::ranges::all_of(view.answers, [&](const Answer& answer) {
    if (!answer.status || holds(*answer.status)) return true;
    const auto is_serving = [](const MemberStatus& member) { return member.primary && member.leased; };
    return (answer.status->isolated || !answer.status->ready) &&
           std::ranges::none_of(answer.status->members, is_serving);
  });
}

/// Empty, or why the shards cannot all confirm a quota now.
std::string quota_obstacle(const Result<ClusterView>& view) {
  if (!view) return view.error().message;
  for (const ShardInfo& shard : view->topology->shards) {
    if (view->server_of(shard.id) == nullptr && view->slots_of(shard.id) > 0)
      return "shard " + shard.name + " is unavailable";
  }
  const auto is_in_touch = [](const NodeStatus& node) {
    return !node.isolated && std::ranges::all_of(node.quotas, &QuotaStatus::is_fresh);
  };
  return holds_at_nodes(*view, is_in_touch) ? ""
                                            : "a node does not hear from the keepers or from every shard";
}

/// The settings come from the node with the newest topology.
Result<std::vector<QuotaStatus>> ask_for_own_quotas(const GlobalOptions& options) {
  const auto made = quota_observer_options(options);
  if (!made) return made.error();
  Client client(*made);
  const auto topology = client.topology();
  if (!topology) return topology.error();
  std::vector<std::string> endpoints;
  for (const NodeInfo& node : (*topology)->nodes) endpoints.push_back(node.rpc);
  const std::vector<Result<NodeStatus>> answers = client.quotas(endpoints);
  const auto& newest = *std::ranges::max_element(
      answers, {}, [](const Result<NodeStatus>& one) { return one ? one->topology_version + 1 : 0; });
  if (!newest) return newest.error();
  std::vector<QuotaStatus> quotas;
  for (const QuotaStatus& quota : newest->quotas) {
    QuotaStatus& sum = quotas.emplace_back(QuotaStatus{quota.prefix, quota.max_bytes, quota.evicts});
    for (const auto& answer : answers) {
      if (answer) add_node_to_quota(*answer, sum);
    }
  }
  return quotas;
}

}  // namespace

Result<std::vector<QuotaStatus>> list_quotas(const GlobalOptions& options) {
  const auto view = look_at_quotas(options);
  if (view) return quotas_of(*view);
  return view.error().code == Errc::forbidden ? ask_for_own_quotas(options) : view.error();
}

Result<std::vector<QuotaStatus>> ClusterQuotaChannel::quotas() {
  const auto view = look_at_quotas(options_);
  if (!view) return view.error();
  return quotas_of(*view);
}

Result<std::string> ClusterQuotaChannel::send(const rpc::Control& command) {
  return run_layout_command(options_, command);
}

Result<std::vector<QuotaStatus>> ClusterQuotaChannel::await_counts(const std::vector<Quota>& awaited) {
  const auto made = quota_observer_options(options_);
  if (!made) return made.error();
  Observer observer(*made);
  const auto enforces_all = [&](const NodeStatus& node) {
    return std::ranges::all_of(awaited, [&](const Quota& one) { return admin::has_counted(node, one); });
  };
  Wait wait("the quota to take effect", options_.timeout.value_or(kDefaultTimeout));
  auto report_at = std::chrono::steady_clock::now() + kQuotaProgressInterval;
  for (;; wait.pause(kQuotaLookInterval)) {
    auto view = look_at_cluster(observer);
    std::string obstacle = quota_obstacle(view);
    if (obstacle.empty() && holds_at_nodes(*view, enforces_all)) return quotas_of(*view);
    const auto is_stored = [&](const Quota& one) {
      return std::ranges::count(view->topology->quotas, one) != 0;
    };
    if (obstacle.empty() && !std::ranges::all_of(awaited, is_stored))
      obstacle = "another command has changed it";
    const auto now = std::chrono::steady_clock::now();
    if (obstacle.empty()) {
      wait.restart();
    } else if (!wait.has_time()) {
      return Error{Errc::unavailable, "the quota was stored, but is not in force everywhere: " + obstacle +
                                          ". See distrikv status and distrikv quota list"};
    }
    if (now < report_at) continue;
    print_escaped(obstacle.empty() ? "waiting for the shards to count their keys" : obstacle, stderr);
    report_at = now + 5 * kQuotaProgressInterval;
  }
}

bool ClusterQuotaChannel::confirm_removal(const std::string& prefix) {
  const auto lacks_it = [&](const NodeStatus& node) {
    return std::ranges::count(node.quotas, prefix, &QuotaStatus::prefix) == 0;
  };
  const Wait wait("the nodes to confirm", options_.timeout.value_or(kDefaultTimeout));
  do {
    if (const auto view = look_at_quotas(options_); view && holds_at_nodes(*view, lacks_it)) return true;
  } while (wait.try_pause(kQuotaLookInterval));
  return false;
}

}  // namespace dkv::cli
