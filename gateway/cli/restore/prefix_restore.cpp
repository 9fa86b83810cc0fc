// `distrikv restore --prefix`. It keeps no state: a second run finds the keys that the first has restored.
#include <algorithm>
#include <cstdio>
#include <memory>
#include <utility>

#include "gateway/backup/folder/point_times.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/data/key_reads.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/restore/record_writer.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/restore/restore_marker.hpp"
#include "gateway/cli/restore/rollback_plan.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "topology/raise.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kSalvageFirst =
    ". A restore cannot overwrite a damaged record. If the shard has no sound replica, stop its node and run "
    "distrikv salvage first";

/// No key has this version. A rollback plans with it for a leased key, to notice which leases are new.
constexpr Position kVersionOfLeasedKey{Epoch{0}, Seq{1}};

struct KeyComparison {
  KeyGroup missing;
  KeyGroup differing;
  KeyGroup leased;  // in the backup or in the cluster
  std::uint64_t equal = 0;
};

/// TTLs run down, so only whether a key has one is compared.
bool holds_record(const OperationResult& found, const Operation& put) {
  const std::string_view type =
      found.content_type ? std::string_view(*found.content_type) : std::string_view();
  return found.value == put.value && type == put.content_type && (found.ttl_ms != 0) == (put.ttl.ms != 0);
}

/// Whether a TTL is what the point has, less at most the time since then. Otherwise a client has changed it.
bool has_only_run_down(std::uint64_t ttl_ms, std::uint64_t ttl_at_point_ms, backup::PointInfo point) {
  constexpr auto kSlackMs = static_cast<std::uint64_t>(backup::kClockToleranceMs);
  const auto now_ms = unix_time_ms();
  const std::uint64_t age_ms = now_ms - std::min(now_ms, point.time_ms);
  return ttl_ms <= ttl_at_point_ms + kSlackMs && ttl_ms + age_ms + kSlackMs >= ttl_at_point_ms;
}

/// Reads the batch's keys. Leaves the puts of missing and differing keys, each with the condition that its
/// key has not changed since. So a key that gets a lease meanwhile is kept too. The puts of keys that
/// have a lease only in the cluster replace `batch.leased`.
Result<void> compare_batch(const RestoreJob& job, const Topology& target, backup::PointInfo point,
                           RecordBatch& batch, KeyComparison& comparison) {
  const auto is_left_out = [&](const Operation& put) { return !job.settings.selects(target, put.key); };
  std::erase_if(batch.puts, is_left_out);
  std::erase_if(batch.leased, is_left_out);
  for (const Operation& put : std::exchange(batch.leased, {})) comparison.leased.add(put.key);
  std::vector<Operation> puts = std::exchange(batch.puts, {});
  std::vector<std::string_view> keys(puts.size());
  std::ranges::transform(puts, keys.begin(), &Operation::key);
  return read_keys(
      job.client, keys, job.patience, [&](std::size_t i, OperationResult& found) -> Result<void> {
        Operation& put = puts[i];
        if (!is_answer(found.code)) {
          if (found.code == Errc::corrupt) found.message += kSalvageFirst;
          return key_read_error(put.key, found);
        }
        if (!found.lease().empty()) {
          comparison.leased.add(put.key);
          put.condition = {Condition::Kind::version, kVersionOfLeasedKey};
          batch.leased.push_back(put);
        } else if (found.code == Errc::ok && holds_record(found, put) &&
                   (!job.settings.is_exact || has_only_run_down(found.ttl_ms, put.ttl.ms, point))) {
          ++comparison.equal;
        } else {
          (found.code == Errc::ok ? comparison.differing : comparison.missing).add(put.key);
          if (found.code == Errc::ok) put.condition = {Condition::Kind::version, found.version};
          batch.puts.push_back(put);
        }
        return {};
      });
}

class PrefixRestore {
 public:
  explicit PrefixRestore(const RestoreJob& job)
      : job_(job), settings_(job.settings), prefix_(job.settings.prefix.value_or("")) {}

  Result<int> run() {
    if (auto compared = preview(); !compared) return compared.error();
    const std::uint64_t planned = found_.missing.count + (settings_.overwrites ? found_.differing.count : 0) +
                                  (settings_.is_exact ? extra_->count : 0);
    // A cluster that replaces one with nothing but locks must not repeat their fencing tokens either.
    const bool has_work = planned != 0 || (covers_all_keys() && needs_new_epochs());
    print_preview(has_work);
    if (planned == 0) explain_newest_point();
    if (settings_.is_dry_run) return print_result();
    if (!has_work) return finish();
    if (!settings_.is_confirmed && !is_confirmed("cluster", target_->name))
      return Error{Errc::bad_request, "not confirmed: nothing was written. Scripts can use --yes"};
    if (auto written = write_keys(); !written) {
      return Error{written.error().code,
                   written.error().message + ". Run the command again to restore the remaining keys"};
    }
    return finish();
  }

 private:
  bool covers_all_keys() const { return prefix_.empty() && !settings_.is_narrowed(); }

  /// The keys of an unfinished full restore must not be mixed with those of another point.
  Result<void> join_unfinished_restore() {
    const auto found = job_.client.get(kRestoreMarkerKey);
    // Some keys can be restored without a grant on that one, and while its shard is down.
    if (!found && found.error().code != Errc::not_found && covers_all_keys()) return found.error();
    const auto marker = found ? RestoreMarker::decode(found->value) : found.error();
    if (!marker) return {};
    auto same = continue_restore(settings_, *marker, point_);
    if (same || !settings_.is_dry_run) return same;
    warn(same.error().message);
    return {};
  }

  /// Restoring all keys completes an interrupted full restore, which must not be resumed later.
  int finish() {
    if (covers_all_keys()) {
      const auto removed = job_.client.remove(kRestoreMarkerKey);
      if (!removed && removed.error().code != Errc::not_found)
        warn("cannot delete the key " + std::string(kRestoreMarkerKey) + ": " + removed.error().message);
    }
    return print_result();
  }

  std::uint64_t total() const {
    return found_.missing.count + found_.differing.count + found_.leased.count + found_.equal;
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
    extra_ = plan_.find_extra_keys(*target_, extra_leased_);
    return extra_ || !settings_.is_exact ? Result<void>() : extra_.error();
  }

  Result<void> check_point_is_complete() {
    return read_point_key(*point_, kRestoreMarkerKey, [](const backup::RestoredRecord& /*marker*/) {
      return Error{Errc::bad_request, std::string(kPointOfIncompleteRestore) + ". --exact would delete them"};
    });
  }

  Result<void> plan_batch(RecordBatch& batch) {
    for (const auto* puts : {&batch.puts, &batch.leased}) {
      for (const Operation& put : *puts) {
        if (auto added = plan_.add_key(put.key); !added) return added;
      }
    }
    auto done = compare_batch(job_, *target_, point_->info(), batch, found_);
    for (const auto* puts : {&batch.puts, &batch.leased}) {
      for (const Operation& put : *puts) {
        if (done && settings_.is_exact) done = plan_.add_put(put);
      }
    }
    return done;
  }

  Result<void> compare_keys() {
    ProgressMeter meter("Comparing", ProgressMeter::Unit::records);
    if (prefix_.empty()) meter.set_total(point_->base_records());
    RateLimit rate = settings_.rate;
    RecordStream stream(*point_, prefix_, settings_.scratch_folder);
    while (!stream.is_finished()) {
      const auto batch = stream.take(std::chrono::seconds(1));
      if (!batch) return batch.error();
      if (*batch == nullptr) continue;
      if (auto compared = plan_batch(**batch); !compared) return compared;
      meter.add((*batch)->count);
      rate.wait((*batch)->bytes.size());
    }
    return {};
  }

  void explain_newest_point() const {
    if (!settings_.is_newest() || point_->info().number == 1) return;
    warn(
        "nothing to restore from the newest point, which may already include the mistake. Add --at with a "
        "time before it, such as --at '10m ago'. To find the time, run distrikv history");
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
    std::string text = "Found " + std::to_string(total()) + " keys" + which + " in " +
                       describe_chosen_point(settings_, point_->info());
    text +=
        "\n  missing: " + std::to_string(found_.missing.count) + ", to be restored" + found_.missing.examples;
    text += "\n  differing: " + std::to_string(found_.differing.count) +
            (settings_.overwrites ? ", to be OVERWRITTEN" : ", kept without --overwrite") +
            found_.differing.examples;
    if (found_.leased.count != 0)
      text += "\n  leased: " + std::to_string(found_.leased.count) + ", skipped" + found_.leased.examples;
    text += "\n  equal: " + std::to_string(found_.equal) + describe_extra_keys() + '\n';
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
    // The deletes come first, because the extra keys may have filled a quota or a disk.
    const auto deleted = settings_.is_exact ? plan_.delete_extra_keys(changed_) : Result<std::uint64_t>(0);
    if (!deleted) return deleted.error();
    deleted_ = *deleted;
    ProgressMeter meter("Restoring", ProgressMeter::Unit::records);
    meter.set_total(total());
    KeyComparison current;
    WriteHooks hooks;
    hooks.before = [&](RecordBatch& batch) {
      auto compared = compare_batch(job_, *target_, point_->info(), batch, current);
      if (compared && settings_.is_exact) compared = plan_.drop_unplanned(batch.leased, changed_);
      if (compared && settings_.is_exact) return plan_.drop_unplanned(batch.puts, changed_);
      if (!settings_.overwrites)
        std::erase_if(batch.puts,
                      [](const Operation& put) { return put.condition.kind != Condition::Kind::missing; });
      return compared;
    };
    hooks.after = [&](const RecordBatch& batch) { meter.add(batch.count); };
    RecordStream stream(*point_, prefix_, settings_.scratch_folder);
    const auto counts = write_records(job_, stream, hooks);
    if (!counts) return counts.error();
    counts_ = *counts;
    counts_.kept += changed_.count;
    found_.leased = std::move(current.leased);
    return {};
  }

  int print_result() const {
    warn_of_skipped_leases(found_.leased);
    if (counts_.kept != 0)
      warn(std::to_string(counts_.kept) + " keys changed during the restore, and were kept" +
           changed_.examples);
    const Json result{{"point", restore_point_json(point_->info())},
                      {"missing", found_.missing.count},
                      {"differing", found_.differing.count},
                      {"equal", found_.equal},
                      {"leased", found_.leased.count},
                      {"restored", counts_.written},
                      {"kept", counts_.kept},
                      {"extra", extra_ ? Json(extra_->count) : Json()},
                      {"extra_leased", extra_leased_.count},
                      {"deleted", deleted_}};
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
  KeyComparison found_;
  RollbackPlan plan_{job_};
  Result<KeyGroup> extra_ = KeyGroup{};  // only the cluster has them
  KeyGroup extra_leased_;
  KeyGroup changed_;  // since the preview of a rollback
  std::uint64_t deleted_ = 0;
  WriteCounts counts_;
};

}  // namespace

Result<int> restore_prefix(const RestoreJob& job) { return PrefixRestore(job).run(); }

}  // namespace dkv::cli
