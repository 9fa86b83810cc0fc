// The primary's end of a backup. It serves chunks and committed frames, retains the log that a running backup
// needs, and takes part in cuts. It changes nothing in the shard.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/backup/cut_pauses.hpp"
#include "actors/backup/cut_rules.hpp"
#include "actors/backup/shard_history.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/outbox.hpp"
#include "actors/reply.hpp"
#include "messages/admin/backup.hpp"

namespace dkv {

class BackupSource {
 public:
  /// How far the primary has revealed its log.
  struct Revealed {
    Position committed;  // ends a frame
    Seq answered_locally;
    bool has_lease = false;
  };

  /// `state` and `outbox` must outlive it.
  BackupSource(PrimaryState& state, Outbox& outbox, std::shared_ptr<const ShardHistory> history,
               CutRules rules)
      : state_(state), outbox_(outbox), history_(std::move(history)), rules_(rules) {}

  /// `committed` is the last committed event.
  void on_query(CallPtr asker, Position committed, TimePoint now, Effects& out);
  /// Frames come from the primary's ChangeFeed: a backup asks for them as a watch does.
  void on_changes(const peer::ChangesReply& reply, Effects& out);

  /// At the end of a turn, before the commit: answers the checks, and returns the last event that may be
  /// committed or answered.
  Seq check_cuts(const Revealed& revealed, TimePoint now, Effects& out);
  /// After the commit: sets marks and reads one chunk. Requires that the head ends a frame.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const { return has_chunk_to_read() ? TimePoint{} : pauses_.wake_at(); }
  /// check_cuts() and tick() have nothing to do.
  bool is_idle() const {
    return runs_.empty() && marks_.empty() && checks_.empty() && unread_.empty() &&
           pauses_.wake_at() == kNever;
  }
  /// The next tick() names the head in a mark or a chunk.
  bool reads_head() const { return !marks_.empty() || has_chunk_to_read(); }

  void on_checkpoint(Seq applied);
  /// The log after this event is about to be read. A slow backup holds back only a few checkpoints' worth.
  Seq log_needed_after() const;
  /// Fails every pending query.
  void abandon(const std::string& reason, Effects& out);

 private:
  struct Question {
    CallPtr asker;
    backup::Query query;
    DiskWait disk{};
  };
  struct Run {
    Seq log_needed_after;
    TimePoint forgotten_at;
    std::uint64_t completed_ms = 0;  // Unix time of its last restore point
  };

  void note_backup(std::uint64_t unix_ms, Effects& out);
  bool admit(std::uint64_t run, TimePoint now);
  void ask_for_frames(Question call, Position committed, Effects& out);
  const char* objection_to(const backup::Query& query, const Revealed& revealed) const;
  bool has_chunk_to_read() const { return !unread_.empty() && !unread_.front().disk.is_pending(); }
  void read_chunk(Effects& out);
  void answer(Question& call, std::string bytes, Effects& out) const;
  void refuse(Question& call, Error error, Effects& out) const;

  PrimaryState& state_;
  Outbox& outbox_;
  std::shared_ptr<const ShardHistory> history_;
  CutRules rules_;
  std::map<std::uint64_t, Run> runs_;
  std::deque<Seq> checkpoints_;  // the latest ones
  CutPauses pauses_;
  std::vector<Question> marks_;
  std::vector<Question> checks_;
  std::deque<Question> unread_;
  std::map<std::uint64_t, Question> awaiting_frames_;  // by ChangesRequest::process
  std::uint64_t last_frames_request_ = 0;
};

}  // namespace dkv
