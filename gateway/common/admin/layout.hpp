// The workflow that changes the nodes, shards and settings of a cluster.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/common/admin/outcome.hpp"
#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv::admin {

/// The code of the warning that the shard or node to remove does not exist.
inline constexpr std::string_view kNothingRemoved = "nothing_removed";

/// For one command.
class LayoutChannel {
 public:
  virtual ~LayoutChannel() = default;

  /// The whole topology of the node that gets the command next.
  virtual Result<Topology> topology(const rpc::Control& command) = 0;
  /// Whether the node answers at its registered address.
  virtual bool is_running(const std::string& node) = 0;
  /// One attempt. Returns the node's answer. Errors: compat::in_progress(); the node's.
  virtual Result<std::string> send(const rpc::Control& command) = 0;
  /// Pauses after an attempt that is in progress or may succeed later. Returns false to give up.
  virtual bool await_retry(const rpc::Control& command, const Error& why) = 0;
  /// Does what the caller adds to a complete command. Returns the final message.
  virtual Result<std::string> finish(const rpc::Control& /*command*/, std::string answer) { return answer; }
};

/// Repeats the command until it is complete, or the channel gives up. Errors: the last one of the channel;
/// unknown_outcome if an earlier attempt may still take effect; bad_request if a new shard would have fewer
/// copies than the keys that move to it have now, unless `allows_fewer_copies`.
Result<Outcome> change_layout(LayoutChannel& channel, const rpc::Control& command,
                              bool allows_fewer_copies = false);

struct RebalanceOptions {
  bool pauses = false;
  bool resumes = false;
  bool stops = false;
  bool moves_copies = false;
  std::uint64_t limit_mib = 0;  // per second; 0: not given
};

/// Changes a rebalance request into what the options ask for. At most one of them may be set.
void apply_rebalance_options(const RebalanceOptions& options, rpc::Control& request);

}  // namespace dkv::admin
