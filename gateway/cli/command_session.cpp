#include "gateway/cli/command_session.hpp"

#include <algorithm>
#include <tuple>

#include "gateway/cli/global_options.hpp"
#include "messages/compat.hpp"

namespace dkv::cli {

/// Longer than a node works on a command before it answers.
constexpr std::chrono::seconds kCommandDeadline{6};

CommandSession::CommandSession(const ClientOptions& options, std::chrono::milliseconds status_timeout)
    : observer_(with_deadline(options, status_timeout)),
      commander_(with_deadline(options, kCommandDeadline)) {}

Result<std::vector<AskedNode>> CommandSession::ask(const Topology& topology,
                                                   const std::vector<std::string>& seeds) {
  std::vector<std::string> endpoints(topology.nodes.size());
  std::ranges::transform(topology.nodes, endpoints.begin(), &NodeInfo::rpc);
  auto statuses = observer_.status(endpoints);
  if (const auto admitted = check_admitted(statuses); !admitted) return admitted.error();
  const auto reaches_keepers = [](const Result<NodeStatus>& status) { return status && !status->isolated; };
  if (!seeds.empty() && std::ranges::none_of(statuses, reaches_keepers)) {
    endpoints.insert(endpoints.end(), seeds.begin(), seeds.end());
    for (auto& status : observer_.status(seeds)) statuses.push_back(std::move(status));
  }
  std::vector<AskedNode> nodes;
  nodes.reserve(endpoints.size());
  for (std::size_t i = 0; i < endpoints.size(); ++i)
    nodes.push_back({endpoints[i], std::move(statuses[i]), i >= topology.nodes.size()});
  return nodes;
}

std::vector<AskedNode> CommandSession::rank(std::vector<AskedNode> nodes, const std::string& subject) const {
  std::erase_if(nodes, [](const AskedNode& node) { return !node.status; });
  std::ranges::stable_sort(nodes, {}, [&](const AskedNode& node) {
    return std::tuple(node.status->isolated, failures_.count(node.endpoint), node.status->node == subject,
                      UINT64_MAX - node.status->topology_version);
  });
  return nodes;
}

Result<std::string> CommandSession::send(const std::string& endpoint, const rpc::Control& command) {
  auto answer = commander_.control(endpoint, command);
  if (!answer && !compat::step_in_progress(answer.error())) failures_.insert(endpoint);
  return answer;
}

}  // namespace dkv::cli
