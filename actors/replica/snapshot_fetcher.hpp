// Replaces a replica's data with a snapshot of its primary. SnapshotDestination transfers the chunks; this
// class decides which of them count, and resets the log and the memory along with the store.
#pragma once

#include <optional>
#include <string>

#include "actors/replica/replica_core.hpp"

namespace dkv {

class SnapshotFetcher {
 public:
  explicit SnapshotFetcher(ReplicaCore& core) : core_(core) {}

  /// Logs `why`. The old data stays until the first chunk arrives.
  void begin(const std::string& why, TimePoint now, Effects& out);
  void on_reply(peer::SnapshotReply message, TimePoint now, Effects& out);
  void on_import_begun(const ImportBegun& message, Effects& out);
  /// The store and the log are both empty, and continue after the event `at`.
  void on_log_reset(Position at, Effects& out);
  void on_imported(const RecordsImported& message, TimePoint now, Effects& out);
  void on_checkpoint(Position applied, Effects& out);
  /// Requests the next chunk, if one is due.
  void end_turn(TimePoint now, Effects& out);
  TimePoint wake_at() const;

  /// The awaited first chunk would overwrite a complete copy.
  bool would_overwrite() const {
    return core_.state.is_following() && core_.state.snapshot.waits_for_first() && core_.holds_data();
  }
  /// D7: only the primary of `epoch` may do that, or none if it is 0.
  void limit_overwrite_to(Epoch epoch) { overwrite_epoch_ = epoch; }
  /// Whether the current epoch continues the history of the chunks so far. It does unless the register has
  /// forgotten their source's folder.
  bool is_of_current_history() const;

 private:
  bool may_fetch_chunks() const;
  void drop_old_data(Effects& out);
  void finish(Effects& out);

  ReplicaCore& core_;
  std::optional<Epoch> overwrite_epoch_;
  NodeId copied_from_;  // the source of the running snapshot; 0 if an earlier process began it
};

}  // namespace dkv
