// The check before a restore or an undo. It warns of what the user probably does not intend, and refuses a
// point that is not what was asked for.
#pragma once

#include <cstdint>
#include <string>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/recovery/restore/space_forecast.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

/// What a pass over the selected records has found.
struct RestoreForecast {
  std::uint64_t keys = 0;       // in the point
  std::uint64_t replaced = 0;   // records of the cluster that will be deleted or overwritten
  std::uint64_t differing = 0;  // keys that have another record in the cluster
  bool changes_keys = false;
  bool is_source = false;      // the backup is of this cluster
  bool is_incomplete = false;  // the point was taken during a restore
  KeyGroup expired;            // past their deadline: left out, or written again with --resume-ttls
  KeyGroup leased;             // left out
  KeyGroup file_locks;         // left out
  QueueKeys queues;            // left out
  SpaceForecast space;
};

class RestoreCheck {
 public:
  explicit RestoreCheck(const RestoreJob& job) : job_(job), settings_(job.settings) {}

  /// Prints the warnings that apply.
  void run(const backup::StoredPoint& point, const RestoreForecast& forecast);
  /// Errors: bad_request if the point lacks keys that the command needs. A dry run only warns of that.
  Result<void> check_point_suits(backup::PointInfo point, const RestoreForecast& forecast);
  /// Whether check_point_suits() has passed only because this is a dry run.
  bool is_point_refused() const;
  void run_for_undo(const RestoreForecast& forecast);
  /// Prints a further warning. Scripts rely on `code`, which json-output.md lists.
  void add(const char* code, const std::string& message);
  /// An array with the code and message of each warning so far.
  const Json& warnings() const { return warnings_; }

 private:
  void check_for_mistake(backup::PointInfo point, const RestoreForecast& forecast);
  void check_time(backup::PointInfo point, const RestoreForecast& forecast);
  /// Whether the restore would replace records that may have been written between the point and --at.
  bool loses_writes_before_time(backup::PointInfo point, const RestoreForecast& forecast) const;
  void check_keys(const RestoreForecast& forecast);
  void check_queues(backup::PointInfo point, const QueueKeys& queues);
  void check_users(const Topology& saved, bool is_source);
  void check_quotas(const Topology& saved, bool is_source);
  /// Checks its settings and disks. `saved` is the backup's topology, or null for an undo. It needs the role
  /// monitor, and is skipped without.
  void check_cluster(const RestoreForecast& forecast, const Topology* saved);
  void check_space(const ClusterView& view, const SpaceForecast& space, bool may_compress);

  const RestoreJob& job_;
  const RestoreSettings& settings_;
  Json warnings_ = Json::array();
};

}  // namespace dkv::cli
