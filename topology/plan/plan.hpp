// What an operator's command makes of the topology, step by step, each worked out from the newest one.
// Nothing is remembered between steps: so a command may be sent again, to any node, and goes on where it was.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "topology/change.hpp"
#include "topology/plan/capacity.hpp"

namespace dkv {

/// Of the nodes that have answered lately: the incarnation of the keeper's folder on each.
using KeeperFolders = std::map<NodeId, std::uint64_t>;

/// C2: refuses a change that replaces, moves or starts to remove one of several keepers, unless the others
/// that have answered are a majority. Errors: bad_request.
Result<void> check_quorum(const Topology& topology, const TopologyChange& change,
                          const KeeperFolders& folders);

/// Notices that another command has undone the steps of a waiting one, which must then fail instead of
/// repeating them.
class CommandProgress {
 public:
  /// Ignores a topology that is not newer than the last. Errors: bad_request, from the first undone step on.
  Result<void> observe(const Topology& topology, const rpc::Control& command);

 private:
  std::uint64_t version_ = 0;
  std::size_t steps_ = 0;
  bool overtaken_ = false;
};

/// Neither: all is as the command wants it.
struct Step {
  std::optional<TopologyChange> change{};  // its id is not set
  std::string awaits{};                    // what must come about first, by itself
  bool is_last = false;                    // the command is done once `change` is chosen
};

/// For people. `weight`: that a shard which is added is to have once it can take slots.
std::string describe(const Topology& topology, const TopologyChange& change, std::uint32_t weight = 1);

/// A node of `folders` that is not in `facts` counts as healthy, with unlimited space.
/// Errors: bad_request (it cannot be done so; the message says what must be done first, if anything can).
Result<Step> next_step(const Topology& topology, const rpc::Control& command, const KeeperFolders& folders,
                       const NodeSurvey& facts = {});

}  // namespace dkv
