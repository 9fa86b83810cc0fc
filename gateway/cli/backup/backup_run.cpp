#include "gateway/cli/backup/backup_run.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <utility>

#include "actors/runtime/inodes.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "messages/limits.hpp"
#include "topology/lineage.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::seconds kPointInterval{1};
/// An idle cluster gets a point only this often. It would differ from the last one only in the TTLs left.
constexpr std::chrono::seconds kIdlePointInterval{60};
constexpr std::chrono::seconds kLastPointGrace{5};
constexpr std::chrono::milliseconds kFirstBackupRetry{50};
constexpr std::chrono::milliseconds kLongestBackupRetry{1000};
/// Setbacks that are further apart belong to different outages.
constexpr std::chrono::seconds kOutageGap{15};
constexpr std::chrono::seconds kFirstOutageWarning{5};
constexpr std::chrono::seconds kOutageWarningInterval{60};
constexpr int kMaxChainRestarts = 5;
/// Every primary must be asked within this time, well before it releases its log.
constexpr std::chrono::milliseconds kLongestBackupPause{4000};
/// On a busy cluster, a pause is this many times as long as the round before it.
constexpr int kBusyPauseFactor = 6;
/// With --follow, a round reads about this much log. Reading a whole second's worth at once would stall the
/// primaries' clients.
constexpr double kLogBytesPerRound = 768 << 10;
static_assert(kLogBytesPerRound < kMaxChangesBytes, "one shard must be able to fill a round");
constexpr std::chrono::milliseconds kShortestLogPause{5};
/// These two bound the delay of the next point.
constexpr std::size_t kFilesPrunedPerPoint = 1000;
constexpr std::size_t kFilesWatchedPerPoint = 1000;

std::uint64_t backup_time_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(now).count());
}

bool ends_backup(const Error& error) {
  return error.code == Errc::forbidden || error.code == Errc::unauthenticated ||
         error.code == Errc::wrong_version || error.code == Errc::bad_request;
}

Error backup_interrupted() { return {Errc::unavailable, "interrupted; no restore point was added"}; }

Error backup_files_lost(const std::string& folder) {
  return {Errc::io_error, "files in " + folder +
                              " were deleted or changed during the run, so its newest point may not be "
                              "restorable. Run the backup again"};
}

}  // namespace

BackupRun::BackupRun(const BackupSettings& settings, const ClientOptions& client,
                     std::function<void(const BackupTotals&)> on_point)
    : settings_(settings),
      on_point_(std::move(on_point)),
      writer_(settings.folder, settings.keep_ms),
      link_(client) {}

Result<void> BackupRun::run() {
  if (auto opened = writer_.open(); !opened) return opened;
  if (auto connected = connect(); !connected) return connected;
  const bool is_being_restored = link_.is_being_restored();
  if (is_being_restored) warn("a restore into this cluster is incomplete, so the backup will lack keys");
  totals_.is_partial = is_being_restored && !settings_.follow;
  if (auto started = start_copier(); !started) return started;
  signals_ = std::make_unique<StopSignals>();
  meter_ = std::make_unique<ProgressMeter>("Copying", ProgressMeter::Unit::records);
  last_progress_ = Steady::now();
  auto result = settings_.follow ? follow() : take_one_point();
  meter_.reset();
  if (settings_.export_prefix) return result;
  return !result && result.error().code == Errc::disk_full ? make_room(result.error()) : result;
}

/// Otherwise a full disk would stay full, because points expire only when one is added.
Error BackupRun::make_room(Error full) {
  const bool needs_inodes = lacks_inodes(settings_.folder);
  const auto has_freed = writer_.abandon_and_expire(backup_time_ms(), link_.read_clocks());
  if (has_freed && *has_freed) {
    full.message += ". Expired restore points were deleted; run the backup again";
  } else {
    full.message += needs_inodes ? ". Delete other files, or move the folder to a disk with more inodes. "
                                   "Each restore point takes one"
                                 : ". Free some space, or move the folder to a larger disk";
    if (has_freed) full.message += ". A shorter --keep helps only if the folder holds an older base";
  }
  return full;
}

Result<void> BackupRun::connect() {
  const auto deadline =
      Steady::now() + std::min<std::chrono::milliseconds>(settings_.patience, kFirstOutageWarning);
  while (true) {
    auto connected = link_.refresh(true);
    if (connected) connected = check_same_cluster();
    if (connected || ends_backup(connected.error())) return connected;
    if (!settings_.follow && Steady::now() >= deadline) return connected;
    if (auto endured = endure(connected.error()); !endured) return endured;
  }
}

Result<void> BackupRun::check_same_cluster() const {
  const TopologyPtr& stored = writer_.last_topology();
  if (!stored) return {};
  Lineage live = lineage_of(*link_.topology());
  live.site = stored->site;  // the backups go on after a change of addresses
  const Membership membership = membership_of(live, lineage_of(*stored));
  if (membership == Membership::confirmed) return {};
  if (membership == Membership::unconfirmed) {
    return Error{Errc::unavailable, "the cluster is still starting, or is not the one that " +
                                        settings_.folder +
                                        " was made from. A rebuilt cluster needs a new folder"};
  }
  return Error{Errc::bad_request, settings_.folder + " holds backups of another cluster, named \"" +
                                      stored->name +
                                      "\". Each cluster needs its own folder, also one that was rebuilt"};
}

Result<void> BackupRun::start_copier() {
  copier_.reset();
  ProgressMeter checking("Checking the last backup", ProgressMeter::Unit::bytes);
  auto stored = writer_.resume([&](std::uint64_t done, std::uint64_t total) {
    checking.set_total(total);
    checking.set_done(done);
  });
  checking.clear();
  if (!stored && stored.error().code != Errc::corrupt) return stored.error();
  if (!stored) {
    warn(stored.error().message + "; making a full backup");
    stored = std::vector<backup::ChainEnd>{};
  }
  totals_.is_incremental = !stored->empty();
  diverged_.clear();
  std::random_device source;
  backup::Copier::Options options{.id = std::uniform_int_distribution<std::uint64_t>(1, UINT64_MAX)(source)};
  options.prefix = settings_.export_prefix.value_or("");
  if (const std::uint64_t rate = settings_.rate.bytes_per_second(); rate != 0)
    options.chunk_bytes =
        std::clamp<std::uint64_t>(rate / 2 / link_.topology()->shards.size(), 256, options.chunk_bytes);
  copier_ = std::make_unique<backup::Copier>(writer_, link_.topology(), *stored, options);
  return {};
}

Result<void> BackupRun::take_one_point() {
  // The cut waits until the copier is idle. Otherwise it would still use the old bases.
  if (writer_.wants_new_bases(backup_time_ms())) copier_->renew_bases();
  while (signals_->received() == 0 || copier_->is_urgent()) {
    const auto done = step();
    if (!done) return done.error();
    if (*done == Step::took_point) return {};
    if (*done == Step::lost_files) return backup_files_lost(settings_.folder);
    if (*done == Step::idle) copier_->request_cut();
  }
  return backup_interrupted();
}

Result<void> BackupRun::follow() {
  Steady::time_point next_cut = Steady::now();
  Steady::time_point deadline = Steady::time_point::max();
  bool is_cutting = false;
  bool is_last_cut = false;  // it began after the signal, so it holds every write before that
  while (true) {
    const bool is_stopping = signals_->received() > 0;
    if (is_stopping && !copier_->is_urgent()) {
      if (totals_.points == 0) return backup_interrupted();
      deadline = std::min(deadline, Steady::now() + kLastPointGrace);
      if (signals_->received() > 1 || Steady::now() >= deadline) break;
    }
    if (!is_cutting && (is_stopping || Steady::now() >= next_cut)) {
      copier_->request_cut();
      is_cutting = true;
      is_last_cut = is_stopping;
      next_cut = Steady::now() + kPointInterval;
    }
    auto done = step();
    if (!done && done.error().code != Errc::in_use && writer_.lacks_subfolders()) done = Step::lost_files;
    if (!done) return done.error();
    if (*done == Step::idle) await_log(next_cut);
    if (*done == Step::idle || *done == Step::worked) continue;
    if (*done == Step::took_point && is_last_cut) return {};
    is_cutting = false;
    if (*done == Step::lost_files) {
      if (auto started = start_copier(); !started) return started;
    }
    if (writer_.wants_new_bases(backup_time_ms())) copier_->renew_bases();
  }
  return stop_without_last_point();
}

/// A cluster that is only down may have been stopped first on purpose. One that was replaced has no backup.
Result<void> BackupRun::stop_without_last_point() {
  if (writer_.has_lost_files(SIZE_MAX)) return backup_files_lost(settings_.folder);
  if (!link_.refresh(true) && link_.seems_replaced()) {
    return Error{Errc::unavailable,
                 "no restore point was added after " + backup::utc_text(writer_.newest().time_ms) +
                     ", because the nodes seem to belong to another cluster now. A rebuilt cluster needs a "
                     "new folder"};
  }
  say("stopped without a last restore point; later writes are not in the backup");
  return {};
}

/// Sleeps until the next cut is due, or until there is enough new log for a round.
void BackupRun::await_log(Steady::time_point next_cut) {
  const Steady::time_point now = Steady::now();
  const std::chrono::duration<double> elapsed = now - std::exchange(last_log_pause_at_, now);
  const auto bytes = static_cast<double>(std::exchange(bytes_since_log_pause_, 0) + 1);
  // A round without news says little, so the pause at most doubles.
  log_pause_ = std::clamp<std::chrono::duration<double>>(
      std::min(elapsed * (kLogBytesPerRound / bytes), 2 * log_pause_), kShortestLogPause, kPointInterval);
  const auto pause = std::chrono::duration_cast<Steady::duration>(log_pause_);
  const Steady::duration left = next_cut - now;
  signals_->sleep(std::min(left, pause));
  if (pause < left) copier_->request_log();
}

Result<BackupRun::Step> BackupRun::step() {
  if (must_confirm_cluster_) {
    if (const auto refreshed = refresh_topology(); !refreshed) return refreshed.error();
    if (must_confirm_cluster_) return Step::worked;
  }
  auto calls = copier_->next_calls();
  if (calls.empty()) return Step::idle;
  const bool checks_cut = copier_->is_ending_cut();
  const auto start = Steady::now();
  auto answers = link_.ask_primaries(std::move(calls));
  // All marks are set by now, so the cut holds no write that begins later.
  if (checks_cut) cut_time_ms_ = backup_time_ms();
  const auto round = copier_->on_answers(std::move(answers));
  if (!round) return round.error();
  if (copier_->is_urgent()) return Step::worked;
  const auto took = Steady::now() - start;
  note_progress(*round);
  Result<void> done = note_restarts(*round);
  Result<Step> outcome = done && round->point ? store(*round->point) : Step::worked;
  if (!outcome) return outcome;
  if (done && round->setback) done = endure(*round->setback);
  if (done && round->setback) done = refresh_topology();
  if (!done) return done.error();
  if (settings_.follow || !round->point) pace(*round, took);
  return outcome;
}

Result<void> BackupRun::note_restarts(const backup::Copier::Round& round) {
  diverged_.insert(round.diverged.begin(), round.diverged.end());
  if (diverged_.size() >= link_.topology()->shards.size()) totals_.is_incremental = false;
  for (const ShardId shard : round.restarted) {
    // Another cluster at the same addresses would look the same.
    must_confirm_cluster_ = true;
    const std::string& name = link_.topology()->find_shard(shard)->name;
    if (++restarts_[shard] > kMaxChainRestarts && !settings_.follow) {
      return Error{Errc::unavailable, "shard " + name +
                                          " keeps dropping its log before the backup has read it; "
                                          "free disk space on its primary, or raise --max-rate"};
    }
    if (std::find(round.diverged.begin(), round.diverged.end(), shard) != round.diverged.end()) {
      say("shard " + name + " may have been put back to older data since the last point; reading it in full");
    } else if (totals_.points > 0 || restarts_[shard] > 1) {
      say("shard " + name + " no longer has the log that the backup needs; reading its records again");
    } else if (totals_.is_incremental) {
      totals_.lost_logs.insert(name);
    }
  }
  return {};
}

void BackupRun::note_progress(const backup::Copier::Round& round) {
  totals_.records += round.records;
  totals_.received_bytes += round.bytes;
  bytes_since_log_pause_ += round.bytes;
  if (round.records > 0 || round.point) last_progress_ = stalled_since_ = Steady::now();
  if (round.records > 0 && !round.setback) link_.sample_usage();
  if (meter_ && totals_.records > 0) {
    // An incremental run may read only some of the shards.
    meter_->set_total(link_.estimated_keys());
    meter_->set_done(totals_.records);
  }
  const bool is_catching_up =
      Steady::now() - std::max(last_progress_, last_setback_) > kOutageWarningInterval;
  if (is_catching_up && Steady::now() >= next_warning_) {
    next_warning_ = Steady::now() + kOutageWarningInterval;
    say("still catching up with the logs; the cluster may write faster than the backup can read");
  }
}

Result<BackupRun::Step> BackupRun::store(const backup::RestorePoint& point) {
  meter_.reset();
  restarts_.clear();
  if (const auto locked = writer_.keep_lock(); !locked) return locked.error();
  const bool is_redundant = totals_.points > 0 && writer_.is_unchanged(point) &&
                            Steady::now() < last_point_at_ + kIdlePointInterval;
  if (!is_redundant) {
    record_first_token(*point.topology);
    if (const auto stored = writer_.commit(point, cut_time_ms_); !stored) return stored.error();
    last_point_at_ = Steady::now();
    warn_about_clock();
  }
  // Before anything is reported or deleted: the older points may be the only intact ones.
  const bool is_last = !settings_.follow || signals_->received() > 0;
  if (writer_.has_lost_files(is_last ? SIZE_MAX : kFilesWatchedPerPoint)) return Step::lost_files;
  if (!is_redundant) {
    totals_.last_point = writer_.newest();
    totals_.stored_bytes = writer_.stored_bytes();
    ++totals_.points;
    // A restore may have begun during the run.
    if (!settings_.follow && !totals_.is_partial) totals_.is_partial = link_.is_being_restored();
    on_point_(totals_);
    totals_.lost_logs.clear();
  }
  if (std::exchange(has_warned_, false) && settings_.follow)
    std::fprintf(stderr, "distrikv: the backup is current again at %s\n",
                 backup::utc_text(cut_time_ms_).c_str());
  next_warning_ = {};
  if (!settings_.export_prefix)
    (void)link_.ask_primaries(copier_->completion_calls(std::max(cut_time_ms_, writer_.newest().time_ms)));
  if (const auto pruned = writer_.prune(settings_.follow ? kFilesPrunedPerPoint : SIZE_MAX); !pruned)
    warn("cannot delete expired restore points: " + pruned.error().message);
  return Step::took_point;
}

/// Until the topology has users, that token is the valid one. After a failure, the next point asks again.
void BackupRun::record_first_token(const Topology& topology) {
  if (has_asked_first_token_ || topology.users.empty() || settings_.export_prefix) return;
  const auto hash = link_.read_first_token();
  has_asked_first_token_ = hash || hash.error().code == Errc::bad_request;
  if (hash) writer_.add_admin_token(*hash);
}

void BackupRun::warn_about_clock() {
  const std::int64_t lead_ms = writer_.clock_lead_ms();
  if (std::exchange(is_clock_in_doubt_, lead_ms != 0) || lead_ms == 0) return;
  const backup::PointInfo point = writer_.newest();
  warn("this machine's clock is " + format_duration(std::chrono::milliseconds(std::abs(lead_ms))) +
       (lead_ms > 0 ? " ahead of" : " behind") + " the cluster's, so the time of restore point " +
       std::to_string(point.number) + ", " + backup::utc_text(point.time_ms) +
       ", may be wrong. Check the clocks" +
       (point.time_ms > cut_time_ms_ ? ". If this one is right, back up into a new folder" : ""));
}

void BackupRun::pace(const backup::Copier::Round& round, Steady::duration took) {
  Steady::duration pause = settings_.rate.charge(round.bytes);
  if (round.records > 0 && !round.setback && link_.is_busy() && !settings_.full_speed)
    pause = std::max<Steady::duration>(pause,
                                       std::min<Steady::duration>(kBusyPauseFactor * took, kPointInterval));
  const auto rounds =
      static_cast<int>((link_.topology()->shards.size() - 1) / backup::kMaxShardsPerRound + 1);
  signals_->sleep(std::min<Steady::duration>(pause, kLongestBackupPause / rounds));
}

/// Fails only if the run must end.
Result<void> BackupRun::refresh_topology() {
  auto refreshed = link_.refresh(must_confirm_cluster_);
  if (refreshed) {
    must_confirm_cluster_ = false;
    copier_->set_topology(link_.topology());
    return {};
  }
  if (ends_backup(refreshed.error())) return refreshed;
  return must_confirm_cluster_ ? endure(refreshed.error()) : Result<void>{};
}

/// Pauses before the next attempt, or fails if the outage has lasted too long.
Result<void> BackupRun::endure(const Error& setback) {
  const auto now = Steady::now();
  if (now - std::exchange(last_setback_, now) > kOutageGap) stalled_since_ = now;
  const auto stalled = std::chrono::duration_cast<std::chrono::milliseconds>(now - stalled_since_);
  if (!settings_.follow && stalled >= settings_.patience) {
    return Error{Errc::unavailable, "no progress for " + format_duration(settings_.patience) + ": " +
                                        setback.message + ". No restore point was added" +
                                        (setback.code == Errc::corrupt ? "; run distrikv verify" : "")};
  }
  if (stalled >= kFirstOutageWarning && now >= next_warning_) {
    next_warning_ = now + kOutageWarningInterval;
    say("no progress for " + format_duration(stalled) + ": " + setback.message + "; retrying");
  }
  const auto pause = std::clamp(stalled / 4, kFirstBackupRetry, kLongestBackupRetry);
  if (signals_) {
    signals_->sleep(pause);
  } else {
    Wait(Wait::kSilent).pause(pause);
  }
  return {};
}

void BackupRun::say(const std::string& warning) {
  if (meter_) meter_->clear();
  has_warned_ = true;
  warn(warning);
}

}  // namespace dkv::cli
