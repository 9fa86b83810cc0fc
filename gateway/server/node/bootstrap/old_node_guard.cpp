#include "gateway/server/node/bootstrap/old_node_guard.hpp"

#include <cstddef>
#include <fmt/core.h>
#include <thread>
#include <vector>

#include "gateway/client/client.hpp"
#include "messages/release_number.hpp"
#include "messages/text/list_text.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

constexpr std::chrono::seconds kOldNodeAnswersWithin{2};
constexpr std::chrono::milliseconds kOldNodeCheckPause{500};
/// Longer than the time between two rounds of the register, also with slow keepers.
constexpr std::chrono::seconds kOldNodeCheckLasts{10};

}  // namespace

void OldNodeGuard::await_stop() {
  while (!check()) std::this_thread::sleep_for(kOldNodeCheckPause);
}

bool OldNodeGuard::are_stopped() {
  if (running_check_.valid()) {
    if (running_check_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return false;
    const auto stopped_at = running_check_.get();
    if (stopped_at && std::chrono::steady_clock::now() < *stopped_at + kOldNodeCheckLasts) return true;
  }
  running_check_ = std::async(std::launch::async, [this] { return check(); });
  return false;
}

std::optional<std::chrono::steady_clock::time_point> OldNodeGuard::check() {
  std::vector<NodeInfo> others = topology_()->nodes;
  std::erase_if(others, [this](const NodeInfo& node) { return node.name == self_; });
  std::vector<std::string> endpoints;
  endpoints.reserve(others.size());
  for (const NodeInfo& node : others) endpoints.push_back(inner_addresses(node).rpc);
  std::string old;
  if (!endpoints.empty()) {
    const auto statuses =
        Client(security_.client_options(endpoints, kOldNodeAnswersWithin)).status(endpoints);
    for (std::size_t i = 0; i < statuses.size(); ++i) {
      // Another cluster may have taken over the address of a dead node.
      if (!is_unsupported_release(statuses[i]) || (statuses[i] && statuses[i]->node != others[i].name))
        continue;
      const std::string release = statuses[i] ? " runs " + statuses[i]->version : "";
      join_to(old, ", ", fmt::format("node {} at {}{}", others[i].name, endpoints[i], release));
    }
  }
  if (std::exchange(named_, old) != old && !old.empty()) {
    warn_(
        fmt::format("waiting for the nodes of releases before {} to stop: {}. Stop all of them, and start "
                    "them with this release. The cluster's data is then upgraded",
                    to_string(kOldestSupportedRelease), old));
  }
  if (!old.empty()) return std::nullopt;
  return std::chrono::steady_clock::now();
}

}  // namespace dkv
