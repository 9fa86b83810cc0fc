#include "gateway/cli/restore/restore_check.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <vector>

#include "gateway/cli/cluster/usable_space.hpp"
#include "gateway/cli/data/spared_queues.hpp"
#include "gateway/cli/restore/setting_differences.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kPointRefused = "point_refused";

std::string span_in_words(std::uint64_t ms) { return format_duration(std::chrono::milliseconds(ms)); }

backup::PointInfo newest_point_or(const std::string& folder, backup::PointInfo fallback) {
  const auto points = backup::list_points(folder);
  return points && !points->empty() ? points->back() : fallback;
}

std::string not_restored(const KeyGroup& names, const char* kind) {
  return "the backup's " + std::to_string(names.count) + ' ' + kind + " are not restored" + names.examples;
}

/// `command` adds a user or a quota.
std::string how_to_add_missing(const std::string& command, bool is_source) {
  if (is_source) return ". The cluster keeps its current ones; add any that is missing with " + command;
  return ". To get them, restore into an empty cluster without --prefix and --everything, or use " + command;
}

/// One phrase for each node that lacks the space.
std::vector<std::string> space_shortages(const ClusterView& view, const SpaceForecast& space,
                                         double compressed_share) {
  std::vector<std::string> shortages;
  for (const Answer& node : view.answers) {
    const std::uint64_t growth = space.growth_of(*view.topology, node.node->id, compressed_share);
    if (const auto shortage = describe_shortage(node, growth)) shortages.push_back(*shortage);
  }
  return shortages;
}

}  // namespace

void RestoreCheck::run(const backup::StoredPoint& point, const RestoreForecast& forecast) {
  check_for_mistake(point.info(), forecast);
  check_time(point.info(), forecast);
  check_keys(forecast);
  check_queues(point.info(), forecast.queues);
  check_users(*point.point().topology, forecast.is_source);
  check_quotas(*point.point().topology, forecast.is_source);
  check_cluster(forecast, point.point().topology.get());
}

Result<void> RestoreCheck::check_point_suits(backup::PointInfo point, const RestoreForecast& forecast) {
  std::string refusal;
  // With --deleted, the later points may have the other keys.
  if (forecast.is_incomplete && settings_.covers_all_keys() && !settings_.restores_deleted &&
      !settings_.allows_partial) {
    refusal =
        fmt::format("{}. Choose another point or backup, or add --allow-partial", kPointOfIncompleteRestore);
  } else if (!settings_.allows_gap && loses_writes_before_time(point, forecast)) {
    refusal = fmt::format(
        "the last point before the requested time is {} earlier, so the writes in between would be lost. To "
        "go back to {} anyway, add --allow-gap, or use --point {} instead of --at",
        span_in_words(settings_.at->unix_ms - point.time_ms), backup::utc_text(point.time_ms), point.number);
  }
  if (refusal.empty()) return {};
  if (!settings_.is_dry_run) return Error{Errc::bad_request, refusal + "; nothing was written"};
  add(kPointRefused, "without --dry-run, this command is refused: " + refusal);
  return {};
}

bool RestoreCheck::is_point_refused() const {
  return std::ranges::any_of(warnings_,
                             [](const Json& warning) { return warning.at("code") == kPointRefused; });
}

bool RestoreCheck::loses_writes_before_time(backup::PointInfo point, const RestoreForecast& forecast) const {
  if (forecast.replaced == 0 || !settings_.at || settings_.at->unix_ms <= point.time_ms) return false;
  const std::uint64_t distance_ms = settings_.at->unix_ms - point.time_ms;
  const bool is_past_end = point == newest_point_or(settings_.folder, point);
  // Another cluster has no writes from between two points, but may have taken over since the backup's end.
  if (!forecast.is_source) return is_past_end && distance_ms > kLongestPointDistanceMs;
  // An idle cluster's points are far apart. But a running backup would have a point after these changes.
  return distance_ms >
         (is_past_end ? static_cast<std::uint64_t>(backup::kClockToleranceMs) : kLongestPointDistanceMs);
}

void RestoreCheck::run_for_undo(const RestoreForecast& forecast) {
  if (forecast.expired.count != 0) {
    add("expired_left_out", std::to_string(forecast.expired.count) +
                                " saved records are past their deadline, and do not return" +
                                forecast.expired.examples);
  }
  check_cluster(forecast, nullptr);
}

void RestoreCheck::add(const char* code, const std::string& message) {
  warn(message);
  warnings_.push_back({{"code", code}, {"message", message}});
}

/// The newest point is the right one for a cluster that replaces a lost one. Whoever restores into the
/// backup's own cluster is more likely to be undoing something.
void RestoreCheck::check_for_mistake(backup::PointInfo point, const RestoreForecast& forecast) {
  if (forecast.keys == 0)
    add("no_keys", settings_.covers_all_keys()
                       ? "this restore point has no keys"
                       : "this restore point has none of the selected keys. Check the prefix");
  if (!forecast.changes_keys && forecast.differing != 0)
    add("needs_overwrite",
        "no key is missing, but " + std::to_string(forecast.differing) + " keys differ. " +
            (settings_.restores_deleted ? "Use --overwrite instead of --deleted" : "Add --overwrite") +
            " to bring back their old values" +
            (settings_.restores_deleted ? ", but only if their later changes are a mistake too" : ""));
  if (point.number == 1) return;  // there is no earlier one to suggest
  const bool is_useless = forecast.keys == 0 || !forecast.changes_keys;
  if (!is_useless && !(settings_.is_newest() && forecast.is_source)) return;
  const std::string which = settings_.is_newest() ? "the newest point" : "this point";
  add("point_may_have_mistake",
      (is_useless ? "nothing to restore from " : "this is ") + which + ", which is " +
          span_in_words(age_ms_of(point)) + " old and may already include the mistake. " +
          (settings_.is_newest() ? "Add" : "Use") +
          " --at with a time before the mistake. To find it, run: distrikv history --from " +
          quoted_for_shell(settings_.folder) + " --prefix " +
          quoted_for_shell(settings_.prefix.value_or("")) + " --summary");
}

void RestoreCheck::check_time(backup::PointInfo point, const RestoreForecast& forecast) {
  const backup::PointInfo newest = newest_point_or(settings_.folder, point);
  const std::string risk = forecast.replaced == 0 ? "" : ", and this restore may delete or overwrite them";
  const auto warn_of_end = [&](const std::string& when) {
    add("past_backup_end", "the backup ends at " + backup::utc_text(newest.time_ms) + ", " + when +
                               ". It lacks all later writes" + risk +
                               ". Check that the backup is still running");
  };
  if (settings_.at && settings_.at->unix_ms > point.time_ms) {
    const std::uint64_t distance_ms = settings_.at->unix_ms - point.time_ms;
    const std::string distance = span_in_words(distance_ms) + " before the requested time";
    if (point == newest) return warn_of_end(distance);
    if (distance_ms > kLongestPointDistanceMs && !settings_.restores_deleted)
      add("backup_gap", "the point at " + backup::utc_text(point.time_ms) + " is " + distance +
                            ". It lacks the writes in between" + risk);
  }
  if (settings_.until && settings_.until->unix_ms > newest.time_ms + kLongestPointDistanceMs)
    return warn_of_end(span_in_words(settings_.until->unix_ms - newest.time_ms) + " before --until");
  // Whichever point is restored, the writes since the newest one are in no backup.
  if (forecast.replaced != 0 && age_ms_of(newest) > kLongestPointDistanceMs)
    warn_of_end(span_in_words(age_ms_of(newest)) + " ago");
}

void RestoreCheck::check_keys(const RestoreForecast& forecast) {
  const auto warn_of = [&](const char* code, const KeyGroup& keys, const char* text) {
    if (keys.count != 0) add(code, std::to_string(keys.count) + text + keys.examples);
  };
  if (forecast.is_incomplete) add("incomplete_point", kPointOfIncompleteRestore);
  if (settings_.keeps_deadlines) {
    warn_of("expired_left_out", forecast.expired,
            " keys have expired since this point, and are left alone unless you add --resume-ttls");
  } else {
    warn_of("expired_keys_return", forecast.expired,
            " keys have expired since this point, and will be valid again");
  }
  if (forecast.leased.count != 0) add("leases_left_out", describe_skipped_leases(forecast.leased));
  warn_of("locks_left_out", forecast.file_locks, " lock records of /v1/files are left alone");
}

void RestoreCheck::check_queues(backup::PointInfo point, const QueueKeys& queues) {
  if (queues.count == 0) return;
  const std::string& folder = settings_.folder;
  std::string words = "restore " + quoted_for_shell(folder.starts_with('-') ? "./" + folder : folder) +
                      " --prefix=" + quoted_for_shell(queues.bases.front()) + " --point " +
                      std::to_string(point.number);
  if (settings_.restores_deleted) words += " --deleted";
  if (settings_.until) words += " --until " + backup::utc_text(settings_.until->unix_ms);
  if (settings_.overwrites) words += settings_.is_exact ? " --exact" : " --overwrite";
  add("queues_left_out", std::to_string(queues.count) +
                             " keys of job queues are left alone, because finished jobs would run again: " +
                             list_queues(queues) +
                             ". To restore all, add --with-queues. For the first alone, run: " +
                             cluster_command(words, job_.options));
}

void RestoreCheck::check_users(const Topology& saved, bool is_source) {
  if (saved.users.empty() || settings_.skips_users || !settings_.covers_all_keys()) return;
  KeyGroup users;
  for (const User& user : saved.users) users.add(user.name);
  const std::string text = not_restored(users, "users");
  if (credentials_path(job_.options).empty()) {
    add("users_left_out", text + ". This cluster is open: anyone can read and write its keys");
  } else if (is_source || settings_.prefix) {
    add("users_left_out", text + how_to_add_missing(cluster_command("user add", job_.options), is_source));
  }
}

void RestoreCheck::check_quotas(const Topology& saved, bool is_source) {
  // A full restore adds them to another cluster, and nobody expects them with some keys of the same one.
  if (is_source ? !settings_.covers_all_keys() : !settings_.prefix) return;
  const std::string prefix = settings_.prefix.value_or("");
  KeyGroup quotas;
  for (const Quota& quota : saved.quotas) {
    if (quota.prefix.starts_with(prefix) || prefix.starts_with(quota.prefix)) quotas.add(quota.prefix);
  }
  if (quotas.count == 0) return;
  add("quotas_left_out", not_restored(quotas, "quotas") +
                             how_to_add_missing(cluster_command("quota set", job_.options), is_source));
}

void RestoreCheck::check_cluster(const RestoreForecast& forecast, const Topology* saved) {
  const bool replaces_cluster = saved != nullptr && !forecast.is_source && settings_.covers_all_keys();
  if (!forecast.changes_keys && !replaces_cluster) return;
  Observer observer(with_deadline(job_.connection, kSpaceCheckTime));
  const auto view = look_at_cluster(observer, StatusDetail::usage);
  if (!view) return;
  if (saved != nullptr && saved->compression && !view->topology->compression &&
      !settings_.turns_on_compression)
    add("compression_off",
        "the backup's cluster compressed its values, and this one does not. Add --compression to turn that "
        "on, or run: " +
            cluster_command("compression on", job_.options));
  if (replaces_cluster) {
    Topology target = *view->topology;
    if (settings_.turns_on_compression) target.compression = saved->compression;
    for (const SettingDifference& setting : find_setting_differences(*saved, target, job_.options))
      add(setting.code, setting.message);
  }
  if (forecast.changes_keys) check_space(*view, forecast.space, saved != nullptr);
}

void RestoreCheck::check_space(const ClusterView& view, const SpaceForecast& space, bool may_compress) {
  const auto plain = space_shortages(view, space, 1);
  if (plain.empty()) return;
  const auto compressed = space_shortages(view, space, space.compressed_share());
  const bool compresses = view.topology->compression || settings_.turns_on_compression;
  if (compresses && compressed.empty()) return;
  add("not_enough_space",
      "the data will probably not fit on the disks: " + list(compresses ? compressed : plain) +
          (may_compress && compressed.empty() ? ". Add --compression to make it fit, or add space"
                                              : ". Add space first"));
}

}  // namespace dkv::cli
