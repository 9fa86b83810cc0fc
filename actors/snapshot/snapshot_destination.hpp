// The replica's end of a snapshot. It fetches chunks and has the checkpoint actor import them, while the
// replica applies all events since the first chunk on top. Chunks may therefore be of different ages. The
// store is consistent again once a checkpoint reaches the position of the newest chunk.
//
// The store is emptied only when the first chunk has arrived. Progress is kept in the store, so the transfer
// resumes after a crash.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/runtime/actor.hpp"
#include "actors/snapshot/fill_pacer.hpp"

namespace dkv {

class SnapshotDestination {
 public:
  /// `chunk_bytes`: the size to request. `unfinished`: the store's import at startup, which is resumed.
  SnapshotDestination(Address self, std::uint64_t process, std::uint64_t chunk_bytes,
                      const std::optional<Import>& unfinished);

  /// Starts from the first key, abandoning any transfer in progress.
  void begin(TimePoint now);
  /// Cancels the snapshot. Requires waits_for_first() and !store_is_partial().
  void give_up();

  bool active() const { return step_ != Step::none; }
  /// The first chunk has not arrived, so this transfer has not changed the store.
  bool waits_for_first() const { return step_ == Step::first_chunk; }
  bool is_filling() const { return active() && !waits_for_first(); }
  /// The store is inconsistent, because of this transfer or an abandoned one.
  bool store_is_partial() const { return partial_; }
  /// Only a checkpoint at or after until() is missing.
  bool has_all_chunks() const { return step_ == Step::tail; }
  Position until() const { return progress_.until; }
  const Import& progress() const { return progress_; }
  /// Empty, or why the last import failed.
  const std::string& problem() const { return problem_; }

  /// Whether this answers the open request.
  bool awaits(const peer::SnapshotReply& message) const;
  /// Imports a chunk. `oldest` is the position that the store will have reached by then; an older chunk is
  /// requested again. Returns true for the first chunk. The caller must then drop its memtables, reset its
  /// log once emptied() is true, and call log_was_reset().
  bool take(peer::SnapshotReply message, Position oldest, TimePoint now, Effects& out);
  bool emptied(const ImportBegun& message) const;
  void log_was_reset(Effects& out);
  void handle(const RecordsImported& message, FillPacer& pacer, TimePoint now);
  void handle(const ImportFailed& message, TimePoint now);
  /// Call after each checkpoint. Returns true if it completed the snapshot.
  bool checkpointed(Position applied);

  /// Sends or repeats a request to `source`, if one is due.
  void end_turn(const Address& source, TimePoint now, Effects& out);
  TimePoint wake_at() const;

 private:
  enum class Step : std::uint8_t {
    none,
    first_chunk,  // requesting it
    emptying,     // the store, and then the log
    chunk,        // requesting the next one
    importing,
    tail,  // waiting for the checkpoint
  };

  void end();
  bool asking() const { return step_ == Step::first_chunk || step_ == Step::chunk; }
  void ask_at(TimePoint when);
  void hand_over(Effects& out);

  Address self_;
  Address checkpoint_;
  std::uint64_t process_;
  std::uint64_t chunk_bytes_;
  Step step_ = Step::none;
  bool partial_ = false;
  Import progress_;
  std::string problem_;
  peer::SnapshotReply chunk_;  // the first one, while the store is being emptied

  std::uint64_t request_ = 0;  // the open one, or 0
  std::uint64_t next_request_ = 1;
  TimePoint asked_at_{};
  FillPacer::Piece piece_;  // the chunk that is being imported
  bool repeated_ = false;
  TimePoint due_at_{};
  Duration patience_;
};

}  // namespace dkv
