// Has copies compact their stores, or only estimate the result, and waits for their answers. Each node works
// on one shard at a time.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/admin/compact.hpp"

namespace dkv::cli {

/// The default of --timeout: a node that is silent for so long has failed.
inline constexpr std::chrono::seconds kCompactPatience{10};

/// One copy of a shard, and how its compaction is going.
struct CompactedCopy {
  const ShardInfo* shard;
  const Answer* node;
  compact::Answer progress{};
  std::optional<Error> error{};
  std::optional<std::chrono::steady_clock::time_point> answered_at{};  // or first asked

  bool is_over() const { return progress.is_done || error; }
  /// Its node, shard and error.
  Json json() const;
};

class CompactionRun {
 public:
  /// `view` must outlive it.
  CompactionRun(const ClusterView& view, std::chrono::milliseconds patience, bool only_estimates);

  /// An empty name means all. Errors: bad_request.
  Result<void> choose_copies(const std::string& shard_name, const std::string& node_name);
  /// Errors: forbidden, unauthenticated. Others concern one copy.
  Result<void> run(Observer& client);

  const std::vector<CompactedCopy>& copies() const { return copies_; }
  bool has_failures() const;

 private:
  std::vector<CompactedCopy*> active_copies();
  Result<void> take(const Result<std::string>& reply, CompactedCopy& copy) const;
  void show_progress(ProgressMeter& meter) const;

  const ClusterView& view_;
  std::chrono::milliseconds patience_;
  compact::Query query_;
  std::vector<CompactedCopy> copies_;
};

}  // namespace dkv::cli
