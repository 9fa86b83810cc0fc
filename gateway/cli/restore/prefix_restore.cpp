// `distrikv restore --prefix`.
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>

#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/last_values.hpp"
#include "gateway/cli/restore/live_restore.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "messages/try.hpp"
#include "topology/raise.hpp"

namespace dkv::cli {

namespace {

class PrefixRestore final : EarlierState {
 public:
  explicit PrefixRestore(const RestoreJob& job)
      : settings_(job.settings),
        job_{settings_, job.options, job.connection, job.client, job.patience},
        prefix_(job.settings.prefix.value_or("")) {}

  Result<int> run() {
    if (auto compared = preview(); !compared) return compared.error();
    // A cluster that replaces one with nothing but locks must not repeat their fencing tokens either.
    const bool has_work = forecast_.changes_keys || (settings_.covers_all_keys() && needs_new_epochs());
    const bool writes = has_work && !settings_.is_dry_run;
    print_preview(has_work);
    auto done = restore_.prepare_undo(has_work);
    if (done) check_.run(*point_, forecast_);
    if (done && window_) window_->add_warnings(check_);
    if (done) done = check_.check_point_suits(point_->info(), forecast_);
    if (done && writes) done = restore_.confirm(*target_);
    if (done) done = turn_on_compression(job_);
    if (!done) return done.error();
    if (writes) done = write_keys();
    if (!done) return Error{done.error().code, done.error().message + how_to_continue()};
    return settings_.is_dry_run ? print_result() : finish();
  }

 private:
  Result<std::unique_ptr<BatchSource>> read() override {
    if (window_) return window_->read();
    return std::unique_ptr<BatchSource>(
        std::make_unique<RecordStream>(*point_, prefix_, settings_.scratch_folder));
  }

  Result<void> compare(RecordBatch& batch, const TakeComparedKey& take) override {
    return compare_batch(job_, *target_, point_->info(), batch, take);
  }

  /// By the next run, "10m ago" or the default may select a later point, which may have the mistake.
  std::string how_to_continue() const {
    std::string text = ". Run the command again to restore the remaining keys, with --point " +
                       std::to_string(point_->info().number);
    if (settings_.at) text += " instead of --at";
    if (window_) text += " and --until " + backup::utc_text(window_->end().time_ms);
    return settings_.undo_path.empty() ? text : text + ", and a new name for --undo";
  }

  /// The keys of an unfinished full restore must not be mixed with those of another point.
  Result<void> join_unfinished_restore() {
    const auto found = job_.client.get(kRestoreMarkerKey);
    // Some keys can be restored without a grant on that one, and while its shard is down.
    if (!found && found.error().code != Errc::not_found && settings_.covers_all_keys()) return found.error();
    const auto marker = found ? RestoreMarker::decode(found->value) : found.error();
    if (!marker) return {};
    // This run completes the full restore, which includes them.
    if (settings_.covers_all_keys()) settings_.includes_queues = true;
    auto same = continue_restore(settings_, *marker, point_);
    if (same || !settings_.is_dry_run) return same;
    check_.add("unfinished_restore", same.error().message);
    return {};
  }

  /// Restoring all keys completes an interrupted full restore, which must not be resumed later.
  int finish() {
    if (settings_.covers_all_keys()) {
      const auto removed = job_.client.remove(kRestoreMarkerKey);
      if (!removed && removed.error().code != Errc::not_found)
        warn("cannot delete the key " + std::string(kRestoreMarkerKey) + ": " + removed.error().message);
    }
    return print_result();
  }

  /// No restored record had a higher epoch.
  std::uint64_t saved_version() const {
    return window_ ? window_->topology_version() : point_->point().topology->version;
  }

  /// B9. A cluster never repeats its own versions, and a later raise exceeds those of the backup's cluster.
  bool needs_new_epochs() const {
    const bool is_ahead = is_raised(target_->version) && target_->version > saved_version();
    return !forecast_.is_source && !is_ahead;
  }

  Result<void> preview() {
    DKV_TRY(point_, open_chosen_point(settings_));
    DKV_TRY(target_, job_.client.topology());
    if (!settings_.shard.empty() && target_->find_shard(settings_.shard) == nullptr)
      return Error{Errc::bad_request, "the cluster has no shard " + printable(settings_.shard)};
    if (auto joined = join_unfinished_restore(); !joined) return joined;
    auto done =
        settings_.restores_deleted ? window_.emplace(settings_, *point_).choose_end() : Result<void>();
    if (done) done = verify_for_restore(settings_, *point_);
    if (!done) return done;
    if (window_) done = window_->collect();
    if (settings_.is_exact) done = check_point_is_complete();
    if (done) done = restore_.compare_keys(prefix_.empty() ? point_->base_records() : 0);
    if (done && !settings_.is_exact && !kRestoreMarkerKey.starts_with(prefix_)) done = look_for_marker();
    if (done) done = restore_.find_extra_keys(*target_);
    forecast_.is_source = is_backup_source(job_.client, *target_, *point_);
    return done;
  }

  Result<void> check_point_is_complete() {
    return read_point_key(*point_, kRestoreMarkerKey, [](const backup::RestoredRecord& /*marker*/) {
      return Error{Errc::bad_request, std::string(kPointOfIncompleteRestore) + ". --exact would delete them"};
    });
  }

  /// The comparison meets the marker only if it has the prefix.
  Result<void> look_for_marker() {
    return read_point_key(*point_, kRestoreMarkerKey, [&](const backup::RestoredRecord& /*marker*/) {
      forecast_.is_incomplete = true;
      return Result<void>();
    });
  }

  /// The lines about the keys that the backup does not have.
  std::string describe_extra_keys() const {
    if (!tally_.extra) return "\n  extra: kept, and not counted: " + printable(tally_.extra.error().message);
    const char* const kept = window_ ? ", kept" : ", kept without --exact";
    std::string text = "\n  extra: " + std::to_string(tally_.extra->count) +
                       (settings_.is_exact ? ", to be DELETED" : kept) + tally_.extra->examples;
    if (tally_.extra_leased.count != 0)
      text += "\n  extra and leased: " + std::to_string(tally_.extra_leased.count) + ", kept" +
              tally_.extra_leased.examples;
    return text;
  }

  void print_preview(bool has_work) const {
    std::string which = prefix_.empty() ? "" : " that start with " + printable(prefix_);
    if (!settings_.after.empty()) which += ", after " + printable(settings_.after);
    if (!settings_.before.empty()) which += ", before " + printable(settings_.before);
    if (!settings_.shard.empty()) which += ", of shard " + settings_.shard;
    std::string text = "Found " + std::to_string(forecast_.keys) + " keys" + which + " in " +
                       describe_chosen_point(settings_, point_->info());
    if (window_) text += ", or written by " + backup::utc_text(window_->end().time_ms);
    text += restore_.describe_puts();
    if (tally_.leased.count != 0)
      text += "\n  leased: " + std::to_string(tally_.leased.count) + ", skipped" + tally_.leased.examples;
    text += "\n  equal: " + std::to_string(tally_.equal.count) + describe_extra_keys() + '\n';
    if (has_work && !forecast_.is_source) {
      text += "The backup is from another cluster";
      text += needs_new_epochs() ? ", so the epochs will be raised. Each shard pauses briefly.\n" : ".\n";
    }
    if (window_) text += window_->describe();
    std::fputs(text.c_str(), stderr);
    if (!window_) note_later_keys(settings_, point_->info());
  }

  Result<void> write_keys() {
    if (needs_new_epochs()) {
      if (auto raised = raise_epochs(job_.connection, saved_version(), job_.patience); !raised) return raised;
    }
    return restore_.write_keys();
  }

  int print_result() const {
    if (tally_.leased.count != forecast_.leased.count) warn_of_skipped_leases(tally_.leased);
    if (tally_.kept.count != 0)
      warn(std::to_string(tally_.kept.count) + " keys changed during the restore, and were kept" +
           tally_.kept.examples);
    Json result{{"point", restore_point_json(point_->info())},
                {"missing", tally_.missing.count},
                {"differing", tally_.differing.count},
                {"equal", tally_.equal.count},
                {"leased", tally_.leased.count},
                {"restored", tally_.written.written},
                {"kept", tally_.kept.count},
                {"extra", tally_.extra ? Json(tally_.extra->count) : Json()},
                {"extra_leased", tally_.extra_leased.count},
                {"deleted", tally_.written.deleted},
                {"expired", forecast_.expired.count},
                {"locks", forecast_.file_locks.count},
                {"queue_keys", forecast_.queues.count},
                {"undo", restore_.undo_json()},
                {"warnings", check_.warnings()}};
    if (window_) window_->add_fields(result);
    print_answer(job_.options.json, result,
                 restore_.describe_result() +
                     describe_expired(settings_.keeps_deadlines ? forecast_.expired.count : 0));
    return (settings_.is_exact && tally_.kept.count != 0) || is_prefix_unknown() ? kProblems : kOk;
  }

  /// Neither the point nor the cluster has such a key, so it may be misspelt. A narrowed range is often
  /// empty.
  bool is_prefix_unknown() const {
    return !prefix_.empty() && !settings_.is_narrowed() && !settings_.is_dry_run && forecast_.keys == 0 &&
           tally_.extra && tally_.extra->count + tally_.extra_leased.count + forecast_.queues.count == 0;
  }

  RestoreSettings settings_;
  const RestoreJob job_;
  std::string prefix_;
  std::unique_ptr<backup::StoredPoint> point_;
  std::optional<LastValues> window_;  // with --deleted
  TopologyPtr target_;
  LiveRestore restore_{job_, *this};
  RestoreForecast& forecast_ = restore_.forecast();
  RestoreCheck& check_ = restore_.check();
  const RestoreTally& tally_ = restore_.tally();
};

}  // namespace

Result<int> restore_prefix(const RestoreJob& job) { return PrefixRestore(job).run(); }

}  // namespace dkv::cli
