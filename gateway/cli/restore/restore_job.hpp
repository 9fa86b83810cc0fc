// What `distrikv restore` was asked to do, and its two modes.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "gateway/cli/backup/point_choice.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/client/client.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "topology/lineage.hpp"

namespace dkv::cli {

/// Long enough for a failover, or for a node to restart.
inline constexpr std::chrono::milliseconds kRestorePatience{60'000};

struct RestoreSettings : PointChoice {
  std::optional<std::string> prefix;
  std::string after;   // with `prefix`: only keys above this one
  std::string before;  // and below this one, unless it is empty
  std::string shard;   // and of this shard of the cluster, unless it is empty
  std::string scratch_folder;
  std::string undo_path;  // empty: the default
  bool skips_undo = false;
  bool keeps_deadlines = true;  // false: --resume-ttls
  bool includes_queues = false;
  bool overwrites = false;
  bool is_exact = false;  // implies `overwrites`
  bool restores_deleted = false;
  bool restores_lost = false;
  std::optional<RestoreTime> until;  // with `restores_deleted`
  bool allows_gap = false;
  bool allows_partial = false;
  bool is_confirmed = false;
  bool is_dry_run = false;
  bool skips_users = false;
  bool includes_revoked_users = false;
  bool turns_on_compression = false;
  RateLimit rate;

  /// The options that `restore` and `undo` share.
  void declare_writing(Usage& usage);
  bool is_narrowed() const { return !after.empty() || !before.empty() || !shard.empty(); }
  bool covers_all_keys() const { return (!prefix || prefix->empty()) && !is_narrowed(); }
  /// Whether a key is kept if a client changes or deletes it after the preview.
  bool follows_preview() const { return is_exact || restores_deleted || restores_lost; }
  /// Whether `after`, `before` and `shard` admit the key.
  bool selects(const Topology& target, std::string_view key) const;
  /// Whether the key belongs to a job queue that the restore does not touch.
  bool spares_queue_of(std::string_view key) const;
  /// How the point was asked for. It is the same when the command is repeated.
  std::string choice() const;
};

struct RestoreJob {
  const RestoreSettings& settings;
  const GlobalOptions& options;
  const ClientOptions& connection;
  Client& client;
  std::chrono::milliseconds patience;  // how long a shard may be unavailable
};

/// Connects to the cluster, and calls `run`. Errors: those of `run` and of client_options().
Result<int> run_restore_job(const RestoreSettings& settings, const GlobalOptions& options,
                            const std::function<Result<int>(const RestoreJob&)>& run);
/// Does what --compression asks for. A dry run only checks that it can. Errors: those of `compression on`.
Result<void> turn_on_compression(const RestoreJob& job);

/// Fills an empty cluster, or resumes doing so. Returns the exit code.
Result<int> restore_cluster(const RestoreJob& job);
/// Brings keys back into a serving cluster. Returns the exit code.
Result<int> restore_prefix(const RestoreJob& job);

/// Makes `point` the one of an unfinished restore, if the settings select that or repeat its command. Errors:
/// bad_request, because the cluster would hold a mixture of two points.
Result<void> continue_restore(const RestoreSettings& settings, const RestoreMarker& marker,
                              std::unique_ptr<backup::StoredPoint>& point);
/// Checks the scratch folder, and reads all files of the point.
Result<void> verify_for_restore(const RestoreSettings& settings, backup::StoredPoint& point);
/// Whether the backup was taken from this very cluster, and not from one with the same topology file.
bool is_backup_source(Client& client, const Topology& target, const backup::StoredPoint& point);
/// Whether `earlier` is of this very cluster and site. Its keepers may all have been replaced since.
bool is_earlier_state_of(Client& client, const Topology& target, const Lineage& earlier);
/// Says on stderr that a restore without --deleted lacks the keys that were created after its point.
void note_later_keys(const RestoreSettings& settings, backup::PointInfo point);
/// Whether the same request may succeed later.
bool passes_with_time(Errc code);

/// By this machine's clock. 0 for a point that seems to be in the future.
std::uint64_t age_ms_of(const backup::PointInfo& point);
/// Whether the TTL that a key had at a point of this age has run out.
bool is_past_deadline(const Operation& put, std::uint64_t age_ms);
/// Takes the point's age off the TTL, if there is one. Requires that the deadline has not passed.
void keep_deadline(Operation& put, std::uint64_t age_ms);

/// The end of a restore's summary. Empty for no keys.
std::string describe_expired(std::uint64_t keys);
/// "restore point 2026-03-01T09:00:00.250Z".
std::string describe_point(const backup::PointInfo& point);
/// Its number and time.
Json restore_point_json(const backup::PointInfo& point);
/// Like report(), but a damaged backup has the exit code of `backup verify`.
int report_backup_error(const Error& error, bool json);

}  // namespace dkv::cli
