// Finds the condition cluster_split. A node learns of the other cluster when one of its nodes connects. From
// then on it asks that cluster's nodes, so the condition ends when they have stopped, joined this cluster, or
// removed this node.
//
// Limit: a cluster whose nodes are all stopped goes unnoticed.
#pragma once

#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/folder/known_identity.hpp"
#include "gateway/server/node/job_failures.hpp"
#include "gateway/server/node/layout.hpp"
#include "gateway/server/node/node.hpp"
#include "messages/condition.hpp"

namespace dkv {

class SplitWatch {
 public:
  /// The references must outlive it.
  SplitWatch(const NodeSetup& setup, Layout& layout, const KnownIdentity& identity)
      : setup_(setup), layout_(layout), identity_(identity) {}

  /// Another node has opened a connection with this topology. Any thread.
  void take_introduction(const ReportedTopology& introduction);
  /// Call this every second or so, from one thread. It does not block.
  void tend();
  /// For NodeStatus::problems. Any thread.
  std::optional<NodeCondition> problem() const;

 private:
  bool is_split_from(const ReportedTopology& other) const;
  void ask(const std::vector<std::string>& endpoints);

  const NodeSetup& setup_;
  Layout& layout_;
  const KnownIdentity& identity_;
  mutable std::mutex mutex_;           // guards the next two
  std::vector<std::string> suspects_;  // rpc endpoints at which the other cluster may answer
  std::string witness_;                // where it answered in the last round; empty: nowhere
  std::chrono::steady_clock::time_point asks_at_;
  JobFailures failures_{"ask-other-cluster", setup_.log};
  std::future<void> round_;  // last, because its destructor waits for a thread that uses the others
};

}  // namespace dkv
