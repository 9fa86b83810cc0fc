#include "gateway/cli/seed_check.hpp"

#include <algorithm>
#include <array>

#include "gateway/cli/global_options.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv::cli {

namespace {

// A dead seed delays a command by the first of these. The second is needed only without a majority.
constexpr std::array kSeedPatience{std::chrono::milliseconds(40), std::chrono::milliseconds(400)};

Result<void> require_same_cluster(const ClientOptions& options, const std::string& one,
                                  const std::string& other) {
  const Observer observer(options);
  const auto first = observer.identity_at(one);
  const auto second = observer.identity_at(other);
  if (!first || !second || membership_of(*second, *first) != Membership::foreign) return {};
  return Error{Errc::unavailable,
               "the nodes at " + one + " and " + other +
                   " belong to different clusters; name only the nodes of one with --node"};
}

}  // namespace

Result<void> check_seeds(ClientOptions& options) {
  if (options.seeds.size() < 2) return {};
  for (const auto patience : kSeedPatience) {
    const auto statuses =
        Client(with_deadline(options, std::min(patience, options.deadline))).status(options.seeds);
    std::vector<std::string> answered;
    std::uint64_t change = 0;  // 0 until the node has a topology from its keepers
    for (std::size_t i = 0; i < statuses.size(); ++i) {
      if (!statuses[i]) continue;
      answered.push_back(options.seeds[i]);
      if (statuses[i]->topology_change == 0) continue;
      if (change == 0) {
        change = statuses[i]->topology_change;
        std::swap(answered.front(), answered.back());
      } else if (statuses[i]->topology_change != change) {
        if (auto same = require_same_cluster(options, answered.front(), answered.back()); !same) return same;
      }
    }
    if (2 * answered.size() > options.seeds.size()) {
      options.seeds = std::move(answered);
      break;
    }
  }
  return {};
}

}  // namespace dkv::cli
