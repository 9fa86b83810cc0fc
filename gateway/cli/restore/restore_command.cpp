// `distrikv restore`: its help and options.
#include "gateway/cli/commands.hpp"
#include "gateway/cli/restore/restore_job.hpp"

namespace dkv::cli {

namespace {

class RestoreCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "restore",
        .summary = "Restore a backup into an empty cluster, or bring some keys back",
        .details =
            "Verifies the backup's files, then writes its keys with their TTLs and content types, and adds "
            "its quotas and users. The cluster may have any shape. Run the command again to resume an "
            "interrupted restore. Keys keep their deadlines, so those that have expired since the point stay "
            "gone.\n\nWith --prefix the cluster may be serving. The command compares the keys, shows a "
            "preview and asks for confirmation. It skips keys that have a lease, in the backup or in the "
            "cluster, the locks of /v1/files, and job queues that the prefix does not name. To undo a "
            "mistake, give --at a time before it: the newest point may include it."
            "\n\n--deleted also brings back the keys that were written after the point, each with its last "
            "value in the backup. Expired keys stay gone, but keys that were deleted on purpose return too. "
            "distrikv history --summary prints the whole command."
            "\n\n--exact rolls the prefix back. It is not atomic, and keeps any key that a client writes "
            "after the preview."
            "\n\nWith --prefix, each change is first saved to an undo file, for distrikv undo."
            "\n\n--timeout limits how long a shard may be unavailable "
            "(default: 60s).",
        .examples =
            "distrikv restore /backups/kv\n"
            "distrikv restore /backups/kv --at '2026-03-01 14:30:00'\n"
            "distrikv restore /backups/kv --at '10m ago' --prefix users/\n"
            "distrikv restore /backups/kv --point 812 --prefix users/ --deleted\n"
            "distrikv restore /backups/kv --at '10m ago' --prefix shop/ --exact\n",
        .exit_codes =
            "0 success, 1 no such restore point or prefix, damaged backup, --exact has kept a changed key, "
            "or a revoked admin token is still valid, 2 usage error, access denied, cluster not empty, "
            "unsuitable point or not confirmed, 3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    usage.argument("DIR", settings_.folder, "The backup folder").not_empty();
    settings_.declare_point(usage);
    usage.parsed(
        "--prefix", "PREFIX", settings_.prefix,
        [](const std::string& text) { return Result<std::string>(text); },
        "Restore only the missing keys with this prefix");
    usage.flag("--everything", selects_all_, "Like --prefix, but for all keys");
    usage.option("--after", "KEY", settings_.after, "With --prefix, only the keys after this one")
        .not_empty();
    usage.option("--before", "KEY", settings_.before, "With --prefix, only the keys before this one")
        .not_empty();
    usage.option("--shard", "NAME", settings_.shard, "With --prefix, only the keys that this shard has now")
        .not_empty();
    usage.flag("--deleted", settings_.restores_deleted,
               "With --prefix, also restore the missing keys that were written after the point");
    usage.parsed("--until", "TIME", settings_.until, parse_restore_time,
                 "With --deleted, take the writes up to the first point at or after this time (default: the "
                 "newest point)");
    usage.flag("--overwrite", settings_.overwrites, "With --prefix, also replace the keys that differ");
    usage.flag("--exact", settings_.is_exact,
               "Like --overwrite, but also delete the keys that the backup lacks");
    usage.flag("--with-queues", settings_.includes_queues,
               "With --prefix, also restore job queues. Jobs that were finished since the point run again");
    usage.flag(
        "--resume-ttls", [this] { settings_.keeps_deadlines = false; },
        "Give each key the TTL that it had left at the point. Expired keys become valid again");
    usage.flag("--allow-gap", settings_.allows_gap,
               "Replace records even if the backup has no point near the time of --at");
    usage.flag("--allow-partial", settings_.allows_partial,
               "Restore all keys even from a point that was taken during another restore");
    Option::exclusive({usage.flag("--skip-users", settings_.skips_users, "Do not add the backup's users"),
                       usage.flag("--with-revoked-users", settings_.includes_revoked_users,
                                  "Also add users whose tokens or rights were revoked after the point")});
    usage.flag("--compression", settings_.turns_on_compression,
               "Turn on the cluster's compression first (needs an admin)");
    settings_.declare_writing(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto chosen = choose_keys(); !chosen) return chosen.error();
    const auto restored =
        run_restore_job(settings_, options, settings_.prefix ? restore_prefix : restore_cluster);
    return restored ? *restored : report_backup_error(restored.error(), options.json);
  }

 private:
  Result<void> choose_keys() {
    // It may be an unset shell variable.
    if (!selects_all_ && settings_.prefix && settings_.prefix->empty())
      return Error{Errc::bad_request, "--prefix is empty; to select all keys, use --everything"};
    if (selects_all_ && !settings_.prefix) settings_.prefix.emplace();
    if (auto checked = check_deleted(); !checked) return checked;
    if (settings_.is_exact && !settings_.prefix)
      return Error{Errc::bad_request, "--exact needs --prefix or --everything"};
    settings_.overwrites = settings_.overwrites || settings_.is_exact;
    if (!settings_.prefix) {
      if (settings_.overwrites) return Error{Errc::bad_request, "--overwrite needs --prefix or --everything"};
      if (!settings_.undo_path.empty())
        return Error{Errc::bad_request,
                     "--undo needs --prefix or --everything; a full restore replaces nothing"};
      if (settings_.is_narrowed())
        return Error{Errc::bad_request, "--after, --before and --shard need --prefix or --everything"};
    }
    return {};
  }

  Result<void> check_deleted() const {
    if (!settings_.restores_deleted) {
      if (!settings_.until) return {};
      return Error{Errc::bad_request, "--until needs --deleted. To restore an earlier point, use --at"};
    }
    if (settings_.is_exact || settings_.overwrites) {
      return Error{Errc::bad_request,
                   "--deleted cannot be combined with --exact or --overwrite: it restores only missing keys"};
    }
    if (!settings_.prefix) return Error{Errc::bad_request, "--deleted needs --prefix or --everything"};
    return {};
  }

  RestoreSettings settings_;
  bool selects_all_ = false;
};

}  // namespace

void add_restore_command(Commands& commands) { add<RestoreCommand>(commands); }

}  // namespace dkv::cli
