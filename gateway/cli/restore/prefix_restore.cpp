// `distrikv restore --prefix`. It keeps no state: a second run finds the keys that the first has restored.
#include <cstdio>
#include <memory>
#include <utility>

#include "gateway/backup/folder/point_times.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/key_comparison.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/restore/record_writer.hpp"
#include "gateway/cli/restore/restore_check.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/restore/restore_marker.hpp"
#include "gateway/cli/restore/rollback_plan.hpp"
#include "gateway/cli/restore/undo_file.hpp"
#include "topology/raise.hpp"

namespace dkv::cli {

namespace {

class PrefixRestore {
 public:
  explicit PrefixRestore(const RestoreJob& job)
      : job_(job), settings_(job.settings), prefix_(job.settings.prefix.value_or("")) {}

  Result<int> run() {
    if (auto compared = preview(); !compared) return compared.error();
    // A cluster that replaces one with nothing but locks must not repeat their fencing tokens either.
    const bool has_work = forecast_.changes_keys || (settings_.covers_all_keys() && needs_new_epochs());
    print_preview(has_work);
    if (auto prepared = prepare_undo(); !prepared) return prepared.error();
    check_.run(*point_, forecast_);
    if (settings_.is_dry_run) return print_result();
    if (!has_work) return finish();
    if (!settings_.is_confirmed && !is_confirmed("cluster", target_->name))
      return Error{Errc::bad_request, "not confirmed: nothing was written. Scripts can use --yes"};
    if (auto written = write_keys(); !written) {
      return Error{written.error().code, written.error().message + how_to_continue()};
    }
    return finish();
  }

 private:
  using State = ComparedKey::State;
  /// Which keys a pass over the point writes.
  enum class Pass : std::uint8_t { all, in_place, others };

  /// By the next run, "10m ago" or the default may select a later point, which may have the mistake.
  std::string how_to_continue() const {
    std::string text = ". Run the command again to restore the remaining keys, with --point " +
                       std::to_string(point_->info().number);
    if (settings_.at) text += " instead of --at";
    return settings_.undo_path.empty() ? text : text + ", and a new name for --undo";
  }

  /// The keys of an unfinished full restore must not be mixed with those of another point.
  Result<void> join_unfinished_restore() {
    const auto found = job_.client.get(kRestoreMarkerKey);
    // Some keys can be restored without a grant on that one, and while its shard is down.
    if (!found && found.error().code != Errc::not_found && settings_.covers_all_keys()) return found.error();
    const auto marker = found ? RestoreMarker::decode(found->value) : found.error();
    if (!marker) return {};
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

  /// B9. A cluster never repeats its own versions, and a later raise exceeds those of the backup's cluster.
  bool needs_new_epochs() const {
    const bool is_ahead = is_raised(target_->version) && target_->version > point_->point().topology->version;
    return !is_backup_source(*target_, *point_) && !is_ahead;
  }

  Result<void> preview() {
    auto chosen = open_chosen_point(settings_);
    if (!chosen) return chosen.error();
    point_ = std::move(*chosen);
    const auto target = job_.client.topology();
    if (!target) return target.error();
    target_ = *target;
    if (!settings_.shard.empty() && target_->find_shard(settings_.shard) == nullptr)
      return Error{Errc::bad_request, "the cluster has no shard " + printable(settings_.shard)};
    if (auto joined = join_unfinished_restore(); !joined) return joined;
    if (auto verified = verify_for_restore(settings_, *point_); !verified) return verified;
    auto done = settings_.is_exact ? check_point_is_complete() : Result<void>();
    if (done) done = plan_.open();
    if (done) done = compare_keys();
    if (!done) return done;
    extra_ = plan_.find_extra_keys(*target_, extra_leased_, forecast_.file_locks);
    if (!extra_ && settings_.is_exact) return extra_.error();
    forecast_.replaced =
        (settings_.overwrites ? differing_.count : 0) + (settings_.is_exact ? extra_->count : 0);
    forecast_.differing = differing_.count;
    forecast_.changes_keys = missing_.count + forecast_.replaced != 0;
    forecast_.is_source = is_backup_source(*target_, *point_);
    return {};
  }

  Result<void> check_point_is_complete() {
    return read_point_key(*point_, kRestoreMarkerKey, [](const backup::RestoredRecord& /*marker*/) {
      return Error{Errc::bad_request, std::string(kPointOfIncompleteRestore) + ". --exact would delete them"};
    });
  }

  bool needs_put(State state) const {
    return state == State::missing || (state == State::differing && settings_.overwrites);
  }

  void count_key(State state, std::string_view key) {
    ++forecast_.keys;
    switch (state) {
      case State::missing:
        return missing_.add(key);
      case State::differing:
        return differing_.add(key);
      case State::equal:
        return equal_.add(key);
      case State::leased_at_point:
      case State::leased_now:
        return forecast_.leased.add(key);
      case State::file_lock:
        return forecast_.file_locks.add(key);
      case State::expired:
        return forecast_.expired.add(key);
    }
  }

  Result<void> plan_key(ComparedKey key) {
    const Operation& put = key.put;
    count_key(key.state, put.key);
    if (key.state == State::leased_now) return plan_.add_put(put, /*fits_in_place=*/false);
    if (!needs_put(key.state)) return plan_.add_key(put.key);
    if (!settings_.keeps_deadlines && is_past_deadline(put, age_ms_of(point_->info())))
      forecast_.expired.add(put.key);
    const bool replaces = key.state == State::differing;
    const bool fits_in_place = replaces && put.value.size() <= key.found.value.size();
    (fits_in_place ? has_puts_in_place_ : has_growing_puts_) = true;
    if (replaces && !settings_.skips_undo) undo_.expect(put.key, std::move(key.found));
    return plan_.add_put(put, fits_in_place);
  }

  Result<void> compare_keys() {
    ProgressMeter meter("Comparing", ProgressMeter::Unit::records);
    if (prefix_.empty()) meter.set_total(point_->base_records());
    RateLimit rate = settings_.rate;
    RecordStream stream(*point_, prefix_, settings_.scratch_folder);
    auto done = stream.for_each([&](RecordBatch& batch) {
      auto compared = compare_batch(job_, *target_, point_->info(), batch,
                                    [&](ComparedKey key) { return plan_key(std::move(key)); });
      meter.add(batch.count);
      rate.wait(batch.bytes.size());
      return compared;
    });
    forecast_.is_incomplete = stream.has_met_marker();
    leased_ = forecast_.leased;
    return done;
  }

  /// Only a place that the user has chosen is required.
  Result<void> prepare_undo() {
    const bool is_required = !settings_.undo_path.empty();
    // Unlike --exact, --overwrite also replaces keys that change after the preview.
    const bool may_replace = settings_.is_exact ? forecast_.replaced != 0 : settings_.overwrites;
    if (settings_.skips_undo || (!may_replace && !is_required)) return {};
    if (const auto prepared = undo_.prepare(); !prepared) {
      const std::string& why = prepared.error().message;
      if (is_required)
        return Error{Errc::bad_request, "cannot write the undo file: " + why + "; nothing was written"};
      check_.add("no_undo_file", "there will be no undo file: " + why + ". Choose a place with --undo FILE");
    } else if (forecast_.replaced != 0) {
      print_escaped("Undo file: " + undo_.describe(), stderr);
    } else if (is_required) {
      print_escaped("Undo file: not needed, because no record is to be replaced", stderr);
    }
    return {};
  }

  /// The lines about the keys that the backup does not have.
  std::string describe_extra_keys() const {
    if (!extra_) return "\n  extra: kept, and not counted: " + printable(extra_.error().message);
    std::string text = "\n  extra: " + std::to_string(extra_->count) +
                       (settings_.is_exact ? ", to be DELETED" : ", kept without --exact") + extra_->examples;
    if (extra_leased_.count != 0)
      text +=
          "\n  extra and leased: " + std::to_string(extra_leased_.count) + ", kept" + extra_leased_.examples;
    return text;
  }

  void print_preview(bool has_work) const {
    std::string which = prefix_.empty() ? "" : " that start with " + printable(prefix_);
    if (!settings_.after.empty()) which += ", after " + printable(settings_.after);
    if (!settings_.before.empty()) which += ", before " + printable(settings_.before);
    if (!settings_.shard.empty()) which += ", of shard " + settings_.shard;
    std::string text = "Found " + std::to_string(forecast_.keys) + " keys" + which + " in " +
                       describe_chosen_point(settings_, point_->info());
    text += "\n  missing: " + std::to_string(missing_.count) + ", to be restored" + missing_.examples;
    text += "\n  differing: " + std::to_string(differing_.count) +
            (settings_.overwrites ? ", to be OVERWRITTEN" : ", kept without --overwrite") +
            differing_.examples;
    if (leased_.count != 0)
      text += "\n  leased: " + std::to_string(leased_.count) + ", skipped" + leased_.examples;
    text += "\n  equal: " + std::to_string(equal_.count) + describe_extra_keys() + '\n';
    if (has_work && !is_backup_source(*target_, *point_)) {
      text += "The backup is from another cluster";
      text += needs_new_epochs() ? ", so the epochs will be raised. Each shard pauses briefly.\n" : ".\n";
    }
    std::fputs(text.c_str(), stderr);
  }

  Result<void> write_keys() {
    if (needs_new_epochs()) {
      if (auto raised = raise_epochs(job_.connection, point_->point().topology->version, job_.patience);
          !raised)
        return raised;
    }
    if (forecast_.replaced != 0) undo_.print_instructions();
    // The deletes come first, because the extra keys may have filled a quota or a disk.
    const auto deleted = settings_.is_exact ? plan_.delete_extra_keys(changed_) : Result<std::uint64_t>(0);
    if (!deleted) return deleted.error();
    deleted_ = *deleted;
    leased_ = {};
    // Likewise, values shrink before others grow. So no step needs more space than the start or the result.
    const bool needs_two_passes = has_puts_in_place_ && has_growing_puts_;
    ProgressMeter meter("Restoring", ProgressMeter::Unit::records);
    meter.set_total(forecast_.keys);
    auto done = write_pass(needs_two_passes ? Pass::in_place : Pass::all, meter);
    if (done && needs_two_passes) done = write_pass(Pass::others, meter);
    counts_.kept += changed_.count;
    return done;
  }

  Result<void> write_pass(Pass pass, ProgressMeter& meter) {
    WriteHooks hooks;
    hooks.before = [&](RecordBatch& batch) {
      if (auto narrowed = narrow_to_pass(pass, batch); !narrowed) return narrowed;
      std::uint64_t keys = 0;
      const auto chosen = compare_batch(job_, *target_, point_->info(), batch, [&](ComparedKey key) {
        ++keys;
        return choose_put(std::move(key), batch.puts);
      });
      meter.add(keys);
      return chosen ? undo_.sync() : chosen;
    };
    hooks.after = [](const RecordBatch& /*batch*/) {};
    RecordStream stream(*point_, prefix_, settings_.scratch_folder);
    const auto counts = write_records(job_, stream, hooks);
    if (!counts) return counts.error();
    counts_.written += counts->written;
    counts_.kept += counts->kept;
    return {};
  }

  Result<void> narrow_to_pass(Pass pass, RecordBatch& batch) {
    if (pass == Pass::all) return {};
    if (pass == Pass::in_place) batch.leased.clear();
    for (const Operation& put : std::exchange(batch.puts, {})) {
      const auto fits = plan_.fits_in_place(put.key);
      if (!fits) return fits.error();
      if (*fits == (pass == Pass::in_place)) {
        batch.puts.push_back(put);
      } else {
        batch.skipped_bytes += put.key.size() + put.value.size() + put.content_type.size();
      }
    }
    return {};
  }

  /// Adds the key's put to `puts` if it is to be written, and the record that it replaces to the undo file.
  Result<void> choose_put(ComparedKey key, std::vector<Operation>& puts) {
    const Operation& put = key.put;
    if (key.state == State::leased_at_point || key.state == State::leased_now) leased_.add(put.key);
    if (settings_.is_exact && (needs_put(key.state) || key.state == State::leased_now)) {
      const auto is_planned = plan_.has_put(put);
      if (!is_planned) return is_planned.error();
      if (!*is_planned) {
        if (!has_just_expired(key)) changed_.add(put.key);
        return {};
      }
    }
    if (!needs_put(key.state)) return {};
    puts.push_back(put);
    return key.state == State::differing ? undo_.add(put.key, std::move(key.found)) : Result<void>();
  }

  /// A shard may reach a deadline slightly before this machine does. That is not a client's change.
  bool has_just_expired(const ComparedKey& key) const {
    return settings_.keeps_deadlines && key.state == State::missing &&
           is_past_deadline(key.put, backup::kClockToleranceMs);
  }

  int print_result() const {
    if (leased_.count != forecast_.leased.count) warn_of_skipped_leases(leased_);
    if (counts_.kept != 0)
      warn(std::to_string(counts_.kept) + " keys changed during the restore, and were kept" +
           changed_.examples);
    const Json result{{"point", restore_point_json(point_->info())},
                      {"missing", missing_.count},
                      {"differing", differing_.count},
                      {"equal", equal_.count},
                      {"leased", leased_.count},
                      {"restored", counts_.written},
                      {"kept", counts_.kept},
                      {"extra", extra_ ? Json(extra_->count) : Json()},
                      {"extra_leased", extra_leased_.count},
                      {"deleted", deleted_},
                      {"expired", forecast_.expired.count},
                      {"locks", forecast_.file_locks.count},
                      {"undo", undo_.to_json()},
                      {"warnings", check_.warnings()}};
    std::string text = "Restored " + std::to_string(counts_.written) + " keys";
    if (deleted_ != 0) text += " and deleted " + std::to_string(deleted_);
    print_answer(job_.options.json, result, counts_.written + deleted_ == 0 ? "Nothing was written" : text);
    return settings_.is_exact && counts_.kept != 0 ? kProblems : kOk;
  }

  const RestoreJob& job_;
  const RestoreSettings& settings_;
  std::string prefix_;
  std::unique_ptr<backup::StoredPoint> point_;
  TopologyPtr target_;
  RestoreForecast forecast_;
  RestoreCheck check_{job_};
  UndoFile undo_{job_};
  RollbackPlan plan_{job_, undo_};
  bool has_puts_in_place_ = false;
  bool has_growing_puts_ = false;
  KeyGroup missing_;
  KeyGroup differing_;
  KeyGroup equal_;
  KeyGroup leased_;                      // in the backup or in the cluster, when the keys were last compared
  Result<KeyGroup> extra_ = KeyGroup{};  // only the cluster has them
  KeyGroup extra_leased_;
  KeyGroup changed_;  // since the preview of a rollback
  std::uint64_t deleted_ = 0;
  WriteCounts counts_;
};

}  // namespace

Result<int> restore_prefix(const RestoreJob& job) { return PrefixRestore(job).run(); }

}  // namespace dkv::cli
