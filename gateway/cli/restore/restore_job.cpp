#include "gateway/cli/restore/restore_job.hpp"

#include <algorithm>
#include <utility>

#include "gateway/cli/allocator.hpp"
#include "gateway/cli/cluster/layout_change.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/text/queue_keys.hpp"
#include "messages/retry.hpp"
#include "messages/try.hpp"
#include "topology/lineage.hpp"

namespace dkv::cli {

void RestoreSettings::declare_writing(Usage& usage) {
  Option::exclusive({usage
                         .option("--undo", "FILE", undo_path,
                                 "Save the changes to this new undo file (default: a file in "
                                 "$XDG_STATE_HOME/distrikv)")
                         .not_empty(),
                     usage.flag("--no-undo", skips_undo, "Do not write an undo file")});
  usage.flag("--yes", is_confirmed, "Do not ask for confirmation");
  usage.flag("--dry-run", is_dry_run, "Show the preview and the warnings, but write nothing");
  usage
      .option("--scratch", "DIR", scratch_folder, "Folder for temporary files (default: $TMPDIR or /var/tmp)")
      .not_empty();
  rate.declare(usage);
}

std::string RestoreSettings::choice() const {
  if (point != 0) return "point " + std::to_string(point);
  if (!at) return "newest";
  return at->age_ms ? "age " + std::to_string(*at->age_ms) : "time " + std::to_string(at->unix_ms);
}

bool RestoreSettings::selects(const Topology& target, std::string_view key) const {
  return key > after && (before.empty() || key < before) &&
         (shard.empty() || target.find_shard(target.owner_of(key))->name == shard);
}

bool RestoreSettings::spares_queue_of(std::string_view key) const {
  return QueueRule{prefix ? std::string_view(*prefix) : "", after, before, includes_queues}.spares(key);
}

Result<int> run_restore_job(const RestoreSettings& settings, const GlobalOptions& options,
                            const std::function<Result<int>(const RestoreJob&)>& run) {
  DKV_TRY(auto connection, client_options(options));
  connection.deadline = std::min<std::chrono::milliseconds>(connection.deadline, kDefaultTimeout);
  configure_allocator_for_streams();
  Client client(connection);
  return run({settings, options, connection, client, options.timeout.value_or(kRestorePatience)});
}

Result<void> turn_on_compression(const RestoreJob& job) {
  if (!job.settings.turns_on_compression) return {};
  rpc::Control command{rpc::ControlAction::compression_on, "", ""};
  command.only_tells = job.settings.is_dry_run;
  GlobalOptions options = job.options;
  options.timeout = job.patience;
  const auto changed = change_layout(options, command);
  if (!changed) {
    const Error& why = changed.error();
    return Error{why.code, "cannot turn on compression: " +
                               (why.code == Errc::forbidden ? "that needs the role admin" : why.message)};
  }
  if (!command.only_tells) print_escaped("Compression is on", stderr);
  return {};
}

Result<void> continue_restore(const RestoreSettings& settings, const RestoreMarker& marker,
                              std::unique_ptr<backup::StoredPoint>& point) {
  // The same command may select a newer point by now.
  if (settings.choice() == marker.choice()) {
    if (auto same = backup::open_known_point(settings.folder, marker.point())) point = std::move(*same);
  }
  if (marker.is_of(*point)) return {};
  return Error{Errc::bad_request,
               "the cluster holds an incomplete restore of " + describe_point(marker.point()) +
                   ", but this command selects another point. Resume it from the same backup with --point " +
                   std::to_string(marker.point().number) + ", or delete all keys first"};
}

Result<void> verify_for_restore(const RestoreSettings& settings, backup::StoredPoint& point) {
  if (const auto scratch = make_lmdb_scratch(settings.scratch_folder); !scratch)
    return Error{Errc::bad_request, scratch.error().message};
  ProgressMeter meter("Verifying", ProgressMeter::Unit::bytes);
  const auto verified = point.verify([&](std::uint64_t done, std::uint64_t total) {
    meter.set_total(total);
    meter.set_done(done);
  });
  if (verified) return {};
  return Error{verified.error().code, verified.error().message + "; nothing was written"};
}

bool is_backup_source(Client& client, const Topology& target, const backup::StoredPoint& point) {
  const Lineage saved = lineage_of(*point.point().topology);
  return share_a_keeper(saved, lineage_of(target)) || is_earlier_state_of(client, target, saved);
}

/// A copy of the data folders has the same keepers, but another site. If all keepers were replaced since,
/// only the founders show that it is the same cluster. Nodes tell them to monitors and admins.
bool is_earlier_state_of(Client& client, const Topology& target, const Lineage& earlier) {
  if (target.id != earlier.id || target.site != earlier.site) return false;
  if (share_a_keeper(lineage_of(target), earlier)) return true;
  for (const NodeInfo& node : target.nodes) {
    const auto reported = client.reported_topology_of(node.rpc);
    if (!reported) continue;
    return std::ranges::any_of(earlier.keepers, [&](const Keeper& keeper) {
      return std::ranges::count(reported->founders, keeper.incarnation) != 0;
    });
  }
  return false;
}

void note_later_keys(const RestoreSettings& settings, backup::PointInfo point) {
  const auto points = backup::list_points(settings.folder);
  const bool is_newest = points && !points->empty() && points->back() == point;
  if (is_newest && !settings.prefix) return;  // it restores all that the backup has
  std::string text = "Keys that were created after this point are not restored";
  if (is_newest) {
    text += ", because the backup ends there";
  } else if (!settings.prefix) {
    text += ". To get them too, run the command again with --everything --with-queues --deleted";
  } else if (settings.overwrites) {
    text += ". To get them too, use --deleted instead of ";
    text += settings.is_exact ? "--exact" : "--overwrite";
  } else {
    text += ". To get them too, add --deleted";
  }
  print_escaped(text, stderr);
}

bool passes_with_time(Errc code) { return judge(code, Repeatable::yes) == Verdict::send_again; }

std::uint64_t age_ms_of(const backup::PointInfo& point) {
  const std::uint64_t now_ms = unix_time_ms();
  return now_ms - std::min(now_ms, point.time_ms);
}

bool is_past_deadline(const Operation& put, std::uint64_t age_ms) {
  return put.ttl.ms != 0 && put.ttl.ms <= age_ms;
}

void keep_deadline(Operation& put, std::uint64_t age_ms) {
  if (put.ttl.ms != 0) put.ttl.ms -= age_ms;
}

std::string describe_expired(std::uint64_t keys) {
  return keys == 0 ? "" : "; skipped " + std::to_string(keys) + " keys that had expired";
}

std::string describe_point(const backup::PointInfo& point) {
  return "restore point " + backup::utc_text(point.time_ms);
}

Json restore_point_json(const backup::PointInfo& point) {
  return {{"number", point.number}, {"time", backup::utc_text(point.time_ms)}, {"time_ms", point.time_ms}};
}

int report_backup_error(const Error& error, bool json) {
  const int code = report(error, json);
  return error.code == Errc::corrupt ? kProblems : code;
}

}  // namespace dkv::cli
