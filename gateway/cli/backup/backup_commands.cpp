// `distrikv backup`, and its commands that need no cluster: `list` and `verify`.
#include <algorithm>
#include <cstdio>
#include <fstream>
#include <set>

#include "gateway/cli/allocator.hpp"
#include "gateway/cli/backup/backup_run.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/common/program/open_file_limit.hpp"
#include "gateway/recovery/backup/folder/copy_check.hpp"
#include "gateway/recovery/backup/folder/folder_check.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"
#include "messages/text/list_text.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kBackupGroup{"backup", "Back up the cluster into a folder"};
/// `list` shows points that are at most this far apart as one range. An idle cluster has one each minute.
constexpr std::uint64_t kListedRangeGapMs = 90'000;
constexpr std::size_t kMinListedRangePoints = 10;

/// It needs a unit, because whoever writes `--keep 7` means days, and would lose all older restore points.
Result<std::uint64_t> parse_retention(const std::string& text) {
  if (text == "forever") return std::uint64_t{0};
  const auto time = read_duration(text, {.min = std::chrono::milliseconds(1),
                                         .max = std::chrono::milliseconds(kMaxTtlMs),
                                         .text = "with a unit, such as 12h or 7d",
                                         .bare_unit = std::chrono::milliseconds(0)});
  if (!time) return time.error();
  return static_cast<std::uint64_t>(time->count());
}

class BackupCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = kBackupGroup.name,
        .summary = kBackupGroup.summary,
        .details =
            "Adds a restore point to DIR: one consistent moment of the whole cluster, with TTLs, content "
            "types and users. Later runs copy only what has changed. It retries through failovers, and "
            "fails after --timeout without progress (default: 60s). With --follow it never gives "
            "up, and SIGINT or SIGTERM stops it after a last point.",
        .examples =
            "distrikv backup /backups/shop\n"
            "distrikv backup /backups/shop --follow --keep 7d\n"
            "distrikv backup list /backups/shop\n",
        .exit_codes =
            "0 a restore point was added, 1 it lacks keys because a restore into the cluster is incomplete, "
            "2 usage error, wrong folder or access denied, 3 cluster unavailable, disk error or interrupted"};
  }

  void declare(Usage& usage) override {
    // The parser would take `list` for a required argument.
    usage.argument("DIR", settings_.folder, "A new or empty folder, or an earlier backup of this cluster")
        .optional()
        .not_empty();
    usage.flag("--follow", settings_.follow, "Keep running, and add a restore point about every second");
    usage.parsed(
        "--keep", "DURATION", settings_.keep_ms, parse_retention,
        "Delete what is not needed to restore to a time this recent, such as 12h or 7d. Default: forever");
    settings_.rate.declare(usage);
    usage.flag("--full-speed", settings_.full_speed, "Do not slow down while clients keep the cluster busy");
  }

  Result<int> run(const GlobalOptions& options) override {
    if (settings_.folder.empty())
      return Error{Errc::bad_request, "DIR is required, as in: distrikv backup /backups/shop"};
    const auto client = client_options(options);
    if (!client) return client.error();
    settings_.patience = options.timeout.value_or(kBackupPatience);
    raise_open_file_limit();
    configure_allocator_for_streams();
    const auto done = BackupRun(settings_, *client, [&](const BackupTotals& totals) {
                        totals_ = totals;
                        print_point(options.json);
                        warn_of_lost_logs();
                      }).run();
    if (!done && settings_.follow && options.json) {
      print_line({{"error", {{"code", name_of(done.error().code)}, {"message", done.error().message}}}});
      return report(done.error(), false);
    }
    if (!done) return done.error();
    if (settings_.follow && !options.json) {
      std::printf("Stopped. Restore points added: %llu. The last is %s\n",
                  static_cast<unsigned long long>(totals_.points),
                  backup::utc_text(totals_.last_point.time_ms).c_str());
    }
    if (!totals_.is_partial) return kOk;
    warn("this point may lack keys. Finish the restore into this cluster, and back up again");
    return kProblems;
  }

 private:
  static void print_line(const Json& json) { std::fputs(http::json_text(json).c_str(), stdout); }

  void print_point(bool json) const {
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start_);
    if (json) {
      const Json result{{"point", restore_point_json(totals_.last_point)},
                        {"incremental", totals_.is_incremental},
                        {"records", totals_.records},
                        {"received_bytes", totals_.received_bytes},
                        {"stored_bytes", totals_.stored_bytes},
                        {"elapsed_ms", elapsed.count()},
                        {"lost_logs", totals_.lost_logs}};
      settings_.follow ? print_line(result) : print(result);
    } else if (totals_.points == 1) {
      std::printf("Added restore point %s to %s (%s)\nRead %s and stored %s in %s\n",
                  backup::utc_text(totals_.last_point.time_ms).c_str(), settings_.folder.c_str(),
                  totals_.is_incremental ? "incremental" : "full",
                  format_size(totals_.received_bytes).c_str(), format_size(totals_.stored_bytes).c_str(),
                  format_duration(elapsed).c_str());
      if (settings_.follow) std::puts("Following the cluster. Press Ctrl-C to stop.");
    }
    std::fflush(stdout);
  }

  void warn_of_lost_logs() const {
    if (totals_.lost_logs.empty()) return;
    warn(std::string("stored all data of ") + (totals_.lost_logs.size() == 1 ? "shard " : "shards ") +
         join(totals_.lost_logs, ", ") + " again, because the log no longer reaches back to the last backup" +
         (settings_.follow
              ? ""
              : ". To store only changes, use --follow, or give the nodes a larger --log-retain"));
  }

  BackupSettings settings_;
  BackupTotals totals_;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

class BackupListCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kBackupGroup,
            .name = "list",
            .summary = "List the restore points of a backup folder",
            .details =
                "Times are in UTC. The points of a continuous backup are shown as ranges. Run "
                "distrikv backup verify to check their files.",
            .examples = "distrikv backup list /backups/shop\n",
            .exit_codes = "0 success, 1 not a backup folder, 2 usage error, 3 the folder cannot be read",
            .globals = Globals::json};
  }

  void declare(Usage& usage) override {
    usage.argument("DIR", folder_, "The backup folder").not_empty();
    usage.flag("--all", shows_all_, "Show every point instead of ranges");
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto points = backup::list_points(folder_);
    if (!points) return points.error();
    if (lacks_files(*points))
      warn("files are missing or damaged; run distrikv backup verify to see which points can be restored");
    warn_about_times(*points);
    if (options.json) {
      print_json(*points);
    } else if (points->empty()) {
      std::puts("No restore points: no backup into this folder has finished.");
    } else {
      print_table(*points);
    }
    return kOk;
  }

 private:
  /// A quick look for the signs of a partial copy.
  bool lacks_files(const std::vector<backup::PointInfo>& points) const {
    if (points.empty()) return false;
    const auto newest = backup::read_manifest(folder_, points.back());
    return !newest || points.back().number - points.front().number + 1 != points.size() ||
           !newest->seems_complete(folder_);
  }

  static void warn_about_times(const std::vector<backup::PointInfo>& points) {
    const auto misdated = backup::find_misdated(points, unix_time_ms());
    const auto first = std::find(misdated.begin(), misdated.end(), true);
    if (first == misdated.end()) return;
    warn("points whose time is too late, because of a wrong clock: " +
         std::to_string(std::count(first, misdated.end(), true)) + ". The first has the number " +
         std::to_string(points[static_cast<std::size_t>(first - misdated.begin())].number) +
         "; choose such a point with distrikv restore --point");
  }

  /// One point at a time, because there may be millions.
  static void print_json(const std::vector<backup::PointInfo>& points) {
    std::fputs("{\"points\": [", stdout);
    for (const backup::PointInfo& point : points)
      std::printf("%s\n  %s", &point == points.data() ? "" : ",", restore_point_json(point).dump().c_str());
    std::puts("\n]}");
  }

  void print_table(const std::vector<backup::PointInfo>& points) const {
    Table table({"TIME", "UNTIL", "POINTS", "NUMBER"});
    for (std::size_t first = 0, end = 0; first < points.size(); first = end) {
      for (end = first + 1; !shows_all_ && end < points.size(); ++end) {
        if (points[end].time_ms - points[end - 1].time_ms > kListedRangeGapMs) break;
      }
      if (end - first < kMinListedRangePoints) end = first + 1;
      std::string numbers = std::to_string(points[first].number);
      if (end - first > 1) numbers.append("-").append(std::to_string(points[end - 1].number));
      table.add({{backup::utc_text(points[first].time_ms)},
                 {end - first > 1 ? backup::utc_text(points[end - 1].time_ms) : "-"},
                 {std::to_string(end - first)},
                 {numbers}});
    }
    table.print();
  }

  std::string folder_;
  bool shows_all_ = false;
};

class BackupVerifyCommand final : public Command {
 public:
  Help help() const override {
    return {
        .group = &kBackupGroup,
        .name = "verify",
        .summary = "Check every file of a backup folder",
        .details =
            "Names each missing, truncated or damaged file, and the newest point that can be restored. It "
            "needs no cluster, and may run while a backup adds to the folder.\n\nWith --copied, it prints "
            "\"intact NAME\" for each sound file that a copy lacks, and \"expired NAME\" for each that the "
            "copy "
            "may delete. Problems go to stderr, and only those of the newest point make it fail.",
        .examples = "distrikv backup verify /backups/shop\n",
        .exit_codes =
            "0 every point can be restored, 1 damage or no restore point, 2 usage error, 3 the folder "
            "cannot be read",
        .globals = Globals::json};
  }

  void declare(Usage& usage) override {
    usage.argument("DIR", folder_, "The backup folder").not_empty();
    usage
        .option("--copied", "FILE", copied_list_,
                "Skip the files that a copy has, whose paths within DIR are the lines of FILE")
        .not_empty();
    rate_.declare(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (!copied_list_.empty()) return run_for_copy(options.json);
    ProgressMeter meter("Checking", ProgressMeter::Unit::bytes);
    const auto check = backup::check_folder(folder_, [&](std::uint64_t done, std::uint64_t total) {
      rate_.wait(done - meter.done());
      meter.set_total(total);
      meter.set_done(done);
    });
    meter.clear();
    if (!check) return report_backup_error(check.error(), options.json);
    const bool is_intact = check->problems.empty() && check->points > 0;
    if (options.json) {
      print({{"ok", is_intact},
             {"points", check->points},
             {"restorable", check->restorable},
             {"newest_restorable",
              check->restorable == 0 ? Json() : restore_point_json(check->newest_restorable)},
             {"files", check->files},
             {"bytes", check->bytes},
             {"problems", check->problems}});
    } else {
      print_text(*check);
    }
    return is_intact ? kOk : kProblems;
  }

 private:
  Result<int> run_for_copy(bool json) {
    std::ifstream list(copied_list_);
    std::set<std::string> copied;
    for (std::string name; std::getline(list, name);) copied.insert(name);
    if (!list.eof()) return Error{Errc::bad_request, copied_list_ + " cannot be read"};
    ProgressMeter meter("Checking", ProgressMeter::Unit::bytes);
    const auto check = backup::check_for_copy(folder_, copied, [&](std::uint64_t done) {
      rate_.wait(done - meter.done());
      meter.set_done(done);
    });
    meter.clear();
    if (!check) return report_backup_error(check.error(), json);
    if (json) {
      print({{"ok", check->is_newest_intact},
             {"intact", check->intact},
             {"expired", check->expired},
             {"problems", check->problems}});
    } else {
      print_text(*check);
    }
    return check->is_newest_intact ? kOk : kProblems;
  }

  static void print_text(const backup::CopyCheck& check) {
    for (const std::string& name : check.intact) print_escaped("intact " + name);
    for (const std::string& name : check.expired) print_escaped("expired " + name);
    for (const std::string& problem : check.problems) print_escaped(problem, stderr);
    if (check.is_newest_intact && !check.problems.empty())
      warn(
          "only older restore points need these files. Until they are repaired or expire, the copy keeps its "
          "expired files");
  }

  static void print_text(const backup::FolderCheck& check) {
    for (const std::string& problem : check.problems) print_escaped(problem);
    if (check.points == 0) {
      std::puts("No restore points: no backup into this folder has finished.");
      return;
    }
    std::printf("Checked %llu files, %s. Restore points intact: %llu of %llu\n",
                static_cast<unsigned long long>(check.files), format_size(check.bytes).c_str(),
                static_cast<unsigned long long>(check.restorable),
                static_cast<unsigned long long>(check.points));
    if (check.restorable > 0)
      std::printf("The newest intact point is %s\n",
                  backup::utc_text(check.newest_restorable.time_ms).c_str());
  }

  std::string folder_;
  std::string copied_list_;
  RateLimit rate_;
};

}  // namespace

void add_backup_commands(Commands& commands) {
  add<BackupCommand, BackupListCommand, BackupVerifyCommand>(commands);
}

}  // namespace dkv::cli
