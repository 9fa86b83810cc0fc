// `distrikv restore-lost`: brings back the writes that a recovery has lost, from backups and data folders.
#include <algorithm>
#include <chrono>
#include <filesystem>

#include "actors/log/set_aside_file.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/data/folder_export.hpp"
#include "gateway/cli/restore/live_restore.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/common/diagnosis/finding.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/recover/loss_account.hpp"
#include "gateway/recovery/recover/lost_writes.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kHistoryPause{200};
/// A lost node that is not removed yet delays restore-lost by this much.
constexpr std::chrono::milliseconds kHistoryLookTime{2000};

/// The files of a data folder's `set-aside`, or `path` itself if it is one.
std::vector<std::filesystem::path> set_aside_files(const std::filesystem::path& path) {
  std::error_code code;
  if (std::filesystem::is_regular_file(path, code)) return {std::filesystem::absolute(path, code)};
  std::vector<std::filesystem::path> files;
  for (std::filesystem::directory_iterator entry(path / "set-aside", code), end; !code && entry != end;
       entry.increment(code)) {
    if (entry->path().string().ends_with(kSetAsideSuffix)) files.push_back(entry->path());
  }
  return files;
}

class LostWritesRestore final : EarlierState {
 public:
  /// All arguments must outlive it.
  LostWritesRestore(const RestoreJob& job, const Topology& target, const SurvivingHistory& history)
      : job_(job), target_(target), history_(history) {}

  Result<int> run(const std::vector<std::string>& data_paths) {
    Result<void> done = last_cut_of(target_) == Epoch{} ? note_no_recovery() : add_sources(data_paths);
    if (done) done = lost_.finish();
    if (done) done = restore_.compare_keys(lost_.size());
    if (!done) return Error{done.error().code, done.error().message + "; nothing was written"};
    is_previewed_ = true;
    const bool has_work = restore_.forecast().changes_keys;
    print_preview();
    if (auto prepared = restore_.prepare_undo(has_work); !prepared) return prepared.error();
    restore_.check().run_for_undo(restore_.forecast());
    if (job_.settings.is_dry_run || !has_work) return print_result();
    if (auto confirmed = restore_.confirm(target_); !confirmed) return confirmed.error();
    if (auto written = restore_.write_keys(); !written)
      return Error{written.error().code,
                   written.error().message + ". Run the command again for the other keys"};
    return print_result();
  }

 private:
  Result<std::unique_ptr<BatchSource>> read() override { return lost_.read(); }

  Result<void> compare(RecordBatch& batch, const TakeComparedKey& take) override {
    return compare_batch(job_, target_, {0, started_ms_}, batch, [&](ComparedKey key) -> Result<void> {
      if (key.state != ComparedKey::State::differing) return take(std::move(key));
      DKV_TRY(const auto lost, lost_.find(key.put.key));
      if (!lost || history_.is_newer(key.put.key, key.found.version, lost->version)) {
        key.state = ComparedKey::State::changed;
        if (!is_previewed_)
          print_escaped("Written since the recovery, and kept: " + printable(key.put.key), stderr);
      }
      return take(std::move(key));
    });
  }

  Result<void> note_no_recovery() {
    restore_.check().add("no_recovery",
                         "no shard of this cluster was forced to continue without some writes");
    return {};
  }

  Result<void> add_sources(const std::vector<std::string>& data_paths) {
    Result<void> done = job_.settings.folder.empty() ? Result<void>() : add_backup();
    for (const std::string& path : data_paths) {
      if (done) done = add_data(path);
    }
    return done;
  }

  Result<void> check_cluster(const Topology& saved, const std::string& path) const {
    if (saved.id == target_.id) return {};
    const char* named = saved.name == target_.name ? "also named " : "named ";
    return Error{Errc::bad_request, path + " is from another cluster, " + named + printable(saved.name)};
  }

  Result<void> add_backup() {
    const RestoreSettings& settings = job_.settings;
    const auto opened =
        settings.is_newest() ? open_point_before_cut(settings.folder, target_) : open_chosen_point(settings);
    if (!opened) return source_error(settings.folder, opened.error());
    backup::StoredPoint& point = **opened;
    if (auto checked = check_cluster(*point.point().topology, settings.folder); !checked) return checked;
    if (!is_backup_source(job_.client, target_, point))
      restore_.check().add("other_cluster",
                           "the backup may be from another cluster with the same topology file");
    point_ = restore_point_json(point.info());
    print_escaped("Reading " + describe_point(point.info()) + " (--point " +
                      std::to_string(point.info().number) + ")." +
                      (settings.is_newest() ? " The backup lacks any later writes." : ""),
                  stderr);
    if (!settings.is_newest()) check_chosen_point(point);
    const auto source = [&](const backup::VisitRecord& visit) -> Result<void> {
      return read_point_records(point, {}, settings.scratch_folder, visit);
    };
    return lost_.add(source, age_ms_of(point.info()));
  }

  /// A point from before an earlier recovery is what the options are for.
  void check_chosen_point(backup::StoredPoint& point) {
    const Epoch cut = last_cut_of(*point.point().topology);
    if (cut == last_cut_of(target_)) {
      restore_.check().add("wrong_point",
                           "this point is from after the recovery, so it has none of the lost writes. Leave "
                           "out --at and --point");
      return;
    }
    const auto last = open_point_before_cut(job_.settings.folder, target_);
    if (!last || (*last)->info().number == point.info().number ||
        last_cut_of(*(*last)->point().topology) != cut)
      return;
    restore_.check().add("wrong_point",
                         "point " + std::to_string((*last)->info().number) +
                             " is the last one before the recovery, and may have newer lost writes. Leave "
                             "out --at and --point: a second command would keep the older values");
  }

  /// A node that was started again has moved its lost writes to `set-aside`, and may be running.
  Result<void> add_data(const std::string& path) {
    const std::vector<std::filesystem::path> files = set_aside_files(path);
    for (const std::filesystem::path& file : files) {
      if (auto added = lost_.add_set_aside(file, started_ms_); !added) return added;
    }
    if (std::error_code code; std::filesystem::is_regular_file(path, code)) return {};
    if (const auto saved = read_saved_state(path); saved && saved->newest()) {
      if (auto checked = check_cluster(*saved->newest(), path); !checked) return checked;
    }
    return lost_.add([&](const backup::VisitRecord& visit) -> Result<void> {
      const auto done = export_folder(path, {}, job_.settings.scratch_folder, visit);
      if (!done && (done.error().code != Errc::in_use || files.empty())) return done.error();
      if (!done) {
        restore_.check().add("node_running",
                             "a node is using " + path + ", so only its set-aside files were read");
        return {};
      }
      for (const std::string& warning : done->warnings) restore_.check().add("folder_incomplete", warning);
      is_damaged_ = is_damaged_ || !done->is_complete;
      return {};
    });
  }

  void print_preview() {
    const RestoreTally& tally = restore_.tally();
    print_escaped("Found lost writes of " + std::to_string(lost_.size()) + " keys" +
                      restore_.describe_puts() + "\n  equal: " + std::to_string(tally.equal.count) +
                      "\n  written since the recovery: " + std::to_string(tally.changed.count) + ", kept" +
                      tally.changed.examples,
                  stderr);
    if (tally.changed.count != 0)
      print_escaped("The writes of an earlier restore-lost or undo count as later writes too.", stderr);
    if (tally.leased.count != 0)
      restore_.check().add("leases_left_out", describe_skipped_leases(tally.leased));
    if (const auto unsure = history_.unsure_shards(); !unsure.empty() && tally.missing.count != 0) {
      restore_.check().add("deleted_keys_return",
                           "in " + name_shards(unsure) +
                               ", lost keys cannot be told from deleted ones. Keys that "
                               "were deleted on purpose return too");
    }
    if (lost_.size() != 0) {
      print_escaped(
          "Lost deletes are not repeated. A missing key returns even if it was deleted after its lost write.",
          stderr);
    }
  }

  int print_result() {
    const RestoreTally& tally = restore_.tally();
    const std::uint64_t kept = std::max(tally.changed.count, tally.kept.count);
    const Json result{{"point", point_},
                      {"missing", tally.missing.count},
                      {"differing", tally.differing.count},
                      {"equal", tally.equal.count},
                      {"restored", tally.written.written},
                      {"kept", kept},
                      {"undo", restore_.undo_json()},
                      {"warnings", restore_.check().warnings()}};
    std::string text = restore_.describe_result();
    if (kept != 0) text += "; kept " + std::to_string(kept) + " keys that were written since the recovery";
    print_answer(job_.options.json, result, text);
    return is_damaged_ ? kProblems : kOk;
  }

  const RestoreJob& job_;
  const Topology& target_;
  const SurvivingHistory& history_;
  const std::uint64_t started_ms_ = unix_time_ms();  // the TTLs of `lost_` run from here
  LostWrites lost_{history_, job_.settings.scratch_folder};
  LiveRestore restore_{job_, *this};
  Json point_;
  bool is_previewed_ = false;
  bool is_damaged_ = false;
};

class RestoreLostCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "restore-lost",
        .summary = "Bring back the writes that a recovery has lost",
        .details =
            "Run it after recover, rebuild-keepers or promote --force. It finds the writes that a backup or "
            "an old data folder has, and that the cluster never had. It shows a preview, asks for "
            "confirmation and saves an undo file. Keys that were written since the recovery are kept and "
            "listed. Lost deletes are not repeated.\n\nName all sources in one command: the newest write "
            "of each key counts. Of a backup, it reads the last point before the recovery, unless you "
            "choose another.\n\n--timeout limits how long a shard may be unavailable (default: 60s).",
        .examples =
            "distrikv restore-lost --from /backups/shop --dry-run\n"
            "distrikv restore-lost --from /backups/shop --data /mnt/b --data /mnt/c\n",
        .exit_codes =
            "0 success, 1 a data folder is damaged and only its intact records were used, 2 usage error, "
            "access denied, no such restore point, another cluster or not confirmed, 3 cluster unavailable "
            "or a file cannot be read",
        .needs_admin = true};
  }

  void declare(Usage& usage) override {
    usage.option("--from", "DIR", settings_.folder, "A backup folder").not_empty();
    settings_.declare_point(usage, "before the recovery");
    usage
        .option("--data", "DIR", data_paths_,
                "A lost node's data folder, one copy's folder or a set-aside file (repeatable)")
        .not_empty();
    settings_.declare_writing(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto checked = settings_.check_source(); !checked) return checked.error();
    if (settings_.folder.empty() && data_paths_.empty())
      return Error{Errc::bad_request, "name a backup with --from, or a lost node's data folder with --data"};
    if (const auto found = check_sources_exist(); !found) return found.error();
    settings_.restores_lost = settings_.overwrites = settings_.includes_queues = true;
    return run_restore_job(settings_, options, [&](const RestoreJob& job) -> Result<int> {
      for (const Wait wait("the primaries", job.patience);;) {
        Observer observer(with_deadline(job.connection, kHistoryLookTime));
        const auto view = look_at_cluster(observer);
        const auto history = view ? SurvivingHistory::read(job.client, *view) : view.error();
        if (history) return LostWritesRestore(job, *view->topology, *history).run(data_paths_);
        if (!passes_with_time(history.error().code) || !wait.try_pause(kHistoryPause)) return history.error();
      }
    });
  }

 private:
  /// They are not read if the cluster has had no recovery.
  Result<void> check_sources_exist() const {
    for (const std::string& path : data_paths_) {
      if (std::error_code code; !std::filesystem::exists(path, code) && !code)
        return Error{Errc::bad_request, "--data: " + printable(path) + " does not exist"};
    }
    if (settings_.folder.empty()) return {};
    const auto format = backup::check_format(settings_.folder);
    return format ? format : source_error(settings_.folder, format.error());
  }

  RestoreSettings settings_;
  std::vector<std::string> data_paths_;
};

}  // namespace

void add_restore_lost_command(Commands& commands) { add<RestoreLostCommand>(commands); }

}  // namespace dkv::cli
