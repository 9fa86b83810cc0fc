// One run of `distrikv backup`. It drives a Copier, makes its cuts durable, and decides when to pause, to
// retry and to give up.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gateway/cli/backup/backup_link.hpp"
#include "gateway/cli/backup/stop_signals.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/recovery/backup/copier.hpp"
#include "gateway/recovery/backup/folder/folder_writer.hpp"

namespace dkv::cli {

inline constexpr std::chrono::seconds kBackupPatience{60};

struct BackupSettings {
  std::string folder;
  bool follow = false;
  bool full_speed = false;
  std::uint64_t keep_ms = 0;
  RateLimit rate;
  /// Without `follow`, the run fails after this long without progress.
  std::chrono::milliseconds patience{};
  /// Set for the temporary backup of an export. It may lack other keys, and the nodes do not count it.
  std::optional<std::string> export_prefix;
};

struct BackupTotals {
  backup::PointInfo last_point;
  std::uint64_t points = 0;
  bool is_incremental = false;
  bool is_partial = false;    // a restore into the cluster was incomplete. Only without `follow`
  std::uint64_t records = 0;  // of new bases
  std::uint64_t received_bytes = 0;
  std::uint64_t stored_bytes = 0;
  /// The names of the shards whose log did not reach back to the previous run.
  std::set<std::string> lost_logs;
};

class BackupRun {
 public:
  /// `on_point` is called after each new restore point is durable.
  BackupRun(const BackupSettings& settings, const ClientOptions& client,
            std::function<void(const BackupTotals&)> on_point);

  /// Succeeds once it has added a point or, with `follow`, when a signal stops it after that.
  Result<void> run();

 private:
  using Steady = std::chrono::steady_clock;
  enum class Step : std::uint8_t { idle, worked, took_point, lost_files };

  Result<void> connect();
  Result<void> check_same_cluster() const;
  Result<void> start_copier();
  Result<void> take_one_point();
  Result<void> follow();
  Result<void> stop_without_last_point();
  void await_log(Steady::time_point next_cut);
  Error make_room(Error full);

  Result<Step> step();
  Result<void> note_restarts(const backup::Copier::Round& round);
  void note_progress(const backup::Copier::Round& round);
  Result<Step> store(const backup::RestorePoint& point);
  void record_first_token(const Topology& topology);
  void warn_about_clock();
  void pace(const backup::Copier::Round& round, Steady::duration took);
  Result<void> refresh_topology();
  Result<void> endure(const Error& setback);
  void say(const std::string& warning);

  BackupSettings settings_;
  std::function<void(const BackupTotals&)> on_point_;
  backup::FolderWriter writer_;
  BackupLink link_;
  std::unique_ptr<backup::Copier> copier_;
  std::unique_ptr<StopSignals> signals_;  // until then, a signal ends the process
  std::unique_ptr<ProgressMeter> meter_;  // until the first point
  BackupTotals totals_;

  std::uint64_t cut_time_ms_ = 0;
  Steady::time_point last_point_at_{};
  std::chrono::duration<double> log_pause_{};
  Steady::time_point last_log_pause_at_ = Steady::now();
  std::uint64_t bytes_since_log_pause_ = 0;
  bool must_confirm_cluster_ = false;
  std::map<ShardId, int> restarts_;  // since the last point
  std::set<ShardId> diverged_;       // since the copier was started
  Steady::time_point last_progress_ = Steady::now();
  Steady::time_point stalled_since_{};
  Steady::time_point last_setback_{};
  Steady::time_point next_warning_{};
  bool has_asked_first_token_ = false;
  bool has_warned_ = false;
  bool is_clock_in_doubt_ = false;
};

}  // namespace dkv::cli
