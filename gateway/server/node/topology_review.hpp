// Notices that a running node's topology is outdated in a way that the register cannot tell it: the node was
// moved, removed or forgotten, or has formed a second cluster. It must then restart from another topology.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <vector>

#include "gateway/common/folder/known_identity.hpp"
#include "gateway/server/node/job_failures.hpp"
#include "gateway/server/node/layout.hpp"
#include "gateway/server/node/node.hpp"
#include "messages/status.hpp"

namespace dkv {

class TopologyReview {
 public:
  /// Returns the node's status with the usage of its copies, or nothing while the node is too busy.
  using Status = std::function<std::optional<NodeStatus>()>;

  /// The references must outlive it.
  TopologyReview(const NodeSetup& setup, const NodeInfo& self, Layout& layout, KnownIdentity& identity,
                 Status status);

  /// Another node has opened a connection with this topology. Any thread.
  void take_introduction(const ReportedTopology& introduction);
  /// See ZmqWorldOptions::on_silent_nodes. Any thread.
  void set_silent(std::vector<NodeId> nodes);

  // Call these every second or so. They return what the node must restart from, if it must. Without a
  // topology in it, the restart searches again.

  std::optional<ReportedTopology> check_introductions();
  /// Nobody calls a node that was removed or moved while it was cut off, so it asks. Blocks only while the
  /// node is isolated.
  std::optional<ReportedTopology> ask_others(bool is_isolated);

 private:
  ReportedTopology introduced();
  std::vector<NodeId> silent();
  bool is_apart();
  std::optional<ReportedTopology> ask_while_isolated();
  std::optional<ReportedTopology> if_outdated_by(const ReportedTopology& reported, bool is_cut_off);
  bool is_outdated_by(const ReportedTopology& reported, bool is_cut_off);
  bool may_leave_for(const Topology& first);

  const NodeSetup& setup_;
  const NodeInfo& self_;
  Layout& layout_;
  KnownIdentity& identity_;
  Status status_;
  std::mutex mutex_;
  ReportedTopology introduced_;  // the newest, of this cluster if there is one; under the mutex
  std::vector<NodeId> silent_;   // under the mutex
  const std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point asks_at_;
  JobFailures silent_failures_{"ask-silent-nodes", setup_.log};
  std::future<ReportedTopology> answer_;
  std::chrono::steady_clock::time_point asks_listed_at_{};
  JobFailures listed_failures_{"ask-initial-hosts", setup_.log};
  std::future<bool> is_apart_;
  bool has_refused_to_leave_ = false;
};

}  // namespace dkv
