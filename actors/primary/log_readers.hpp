// Serves those who follow a primary's history: replicas that pull or need a snapshot, watches, backups and
// the destinations of a migration. It also tells the log which events none of them needs. It appends no
// event.
#pragma once

#include <cstdint>
#include <string>

#include "actors/backup/backup_source.hpp"
#include "actors/primary/log_hold.hpp"
#include "actors/primary/primary_core.hpp"
#include "actors/primary/pull_server.hpp"
#include "actors/snapshot/snapshot_source.hpp"

namespace dkv {

class LogReaders {
 public:
  /// `core` must outlive it.
  explicit LogReaders(PrimaryCore& core) : core_(core) {}

  BackupSource& backups() { return backups_; }
  void on_pull(const Address& from, const peer::PullRequest& request, Effects& out);
  void on_snapshot(const Address& from, peer::SnapshotRequest& request, TimePoint now, Effects& out);
  void on_changes(const Address& from, peer::ChangesRequest& request, TimePoint now, Effects& out);
  /// True if the request has started a hold of slots.
  bool on_slots(const Address& from, peer::SlotsRequest& request, TimePoint now, Effects& out);
  void on_log_read(LogRead& message, TimePoint now, Effects& out);
  void on_log_read_failed(const LogReadFailed& message, Effects& out);

  /// No reader needs the next three, except that feed() also sends their messages from the CommitQueue.
  bool is_idle() const {
    return core_.changes.is_idle() && backups_.is_idle() && core_.migration.is_idle() &&
           !snapshots_.has_chunk_to_read();
  }
  /// Call before the turn's commit. Returns the last event that may be committed or answered.
  Seq prepare_commit(TimePoint now, Effects& out);
  /// Call after the commit, on a serving primary. While it `is_overloaded`, no snapshot chunk is read.
  void feed(bool is_overloaded, TimePoint now, Effects& out);
  TimePoint wake_at(bool is_overloaded) const;

  /// Call in each turn, before trim_log().
  void hold_log(TimePoint now) { log_hold_.tick(now); }
  void trim_log(bool disk_is_full, Effects& out, bool is_idle = false);

  /// Refuses snapshots, backups, watches and migrations.
  void abandon(const std::string& reason, Effects& out);
  void refuse_pulls(Effects& out) { pulls_.refuse_all(out); }
  /// The last error of a log read for a replica or a watch, if any.
  const std::string& problem() const { return problem_; }

 private:
  PrimaryCore& core_;
  LogHold log_hold_{core_.state, core_.commits, core_.replicas, core_.options.log_hold};
  PullServer pulls_{core_.state, core_.commits, core_.options.keep_migrated};
  SnapshotSource snapshots_{core_.commits, core_.options.sound_source};
  BackupSource backups_{core_.state, core_.commits, core_.options.history, core_.options.cuts};
  std::uint64_t next_token_ = 1;  // of a log read
  std::string problem_;
};

}  // namespace dkv
