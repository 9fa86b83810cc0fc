// The member's side of a ShardCopy's checkpoints: how far the store has come, which memtable is being
// written, and what to do after a failure. The CheckpointActor does the writing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "actors/store/memtables.hpp"

namespace dkv {

class Checkpoints {
 public:
  /// `memtables` and `options` must outlive it.
  Checkpoints(Address actor, const Store& store, Memtables& memtables, const CopyOptions& options);

  /// What the store held when it was opened, or after the last checkpoint.
  Position applied() const { return applied_; }
  /// Events up to this one may have been in the store when it was opened. So they are committed, whatever the
  /// log says. Nothing may be read before the copy has them all.
  Position reached() const { return reached_; }
  /// What the store will hold after the checkpoint that is being written.
  Position will_have() const { return is_writing_ ? frozen_last_ : applied_; }
  /// A memtable waits for its checkpoint, or is being written.
  bool is_frozen() const { return memtables_.frozen() != nullptr; }
  bool is_writing() const { return is_writing_; }
  /// The copy has events that the store lacks.
  bool is_behind() const { return is_frozen() || active_.log_bytes > 0; }
  /// The store is being emptied, and nothing is written to it.
  bool is_suspended() const { return is_suspended_; }
  /// The next turn starts a checkpoint, if it can and the store lacks `upto`.
  void request(Seq upto) { requested_upto_ = upto; }

  /// What a memtable stands for.
  struct Events {
    std::uint64_t log_bytes = 0;
    bool has_removals = false;
  };
  const Events& active() const { return active_; }
  std::uint64_t frozen_log_bytes() const { return is_frozen() ? frozen_log_bytes_ : 0; }

  struct Failures {
    Error last{Errc::ok, {}};  // ok and empty after a success
    int for_room = 0;          // in a row
    int others = 0;            // likewise, apart from damage
    TimePoint retry_at = kNever;

    /// Checkpoints keep failing although there is room, or the store cannot even be read.
    bool is_fatal() const { return others >= kMaxFailures; }
  };
  const Failures& failures() const { return failures_; }

  struct Timing {
    TimePoint began_at = kNever;  // of the one that is under way
    TimePoint ended_at = kNever;  // of the last one
    Duration took{};              // likewise
    std::size_t bytes = 0;        // of its memtable
  };
  const Timing& timing() const { return timing_; }

 private:
  friend class ShardCopy;  // which alone starts and ends checkpoints

  static constexpr int kMaxFailures = 3;

  void add_event(std::uint64_t log_bytes, bool is_removal) {
    active_.log_bytes += log_bytes;
    active_.has_removals = active_.has_removals || is_removal;
  }
  void tick(TimePoint now);
  bool take_request() { return applied_.seq < std::exchange(requested_upto_, {}); }
  bool is_due() const;
  /// Of the active memtable. At 1 its checkpoint is due.
  double fill() const;
  void freeze(Position last, TimePoint now, Effects& out);
  void unfreeze(Effects& out);
  bool may_write(Seq commit, TimePoint now) const;
  void write(TimePoint now, Effects& out);
  void on_written(Position applied, Effects& out);
  void on_failed(const Error& error, TimePoint now);
  void suspend();
  void restart(Position at);

  Address actor_;
  Memtables& memtables_;
  const CopyOptions& options_;
  Position applied_;
  Position reached_;
  Events active_;
  Position frozen_last_;
  std::uint64_t frozen_log_bytes_ = 0;
  Seq requested_upto_;
  bool is_writing_ = false;
  bool is_suspended_ = false;
  Failures failures_;
  Timing timing_;
};

}  // namespace dkv
