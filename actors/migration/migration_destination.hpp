// The destination's end of a migration: what to request from the source, and when. It alternates between
// chunks of records and the changes since the last request. When it has nearly caught up, it asks the source
// to hold the slots and send the rest. The Migrator logs what arrives.
//
// Only one request is open at a time, so each reply is newer than the one before. Its progress is not stored:
// after a failover, the next primary deletes the copied records and starts again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/migration/clock_offset.hpp"
#include "actors/migration/move_rules.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

class MigrationDestination {
 public:
  MigrationDestination(Address self, std::uint64_t chunk_bytes, const MoveRules& rules)
      : self_(self), chunk_bytes_(chunk_bytes), rules_(rules) {}

  /// Starts to fetch all slots that `placement` moves from `source` to this shard. `process` must differ for
  /// each primary of the shard.
  void begin(ShardId source, std::uint64_t placement, std::uint64_t process, TimePoint now);
  void end() { source_ = {}; }
  /// Continues under a new placement that moves the same slots. The source's hold, if any, is over.
  void continue_under(std::uint64_t placement);
  bool is_active() const { return source_ != ShardId{}; }
  /// ShardId{} unless is_active().
  ShardId source() const { return source_; }
  std::uint64_t placement() const { return placement_; }

  /// Sends or repeats a request to the source's primary, if one is due.
  void tick(const Topology& topology, TimePoint now, Effects& out);
  TimePoint wake_at() const { return is_active() ? due_at_ : kNever; }

  enum class Action : std::uint8_t {
    ignore,      ///< the reply is stale, a refusal, or too slow to compare clocks by
    log_events,  ///< log them with expiry_of(), then call on_logged()
    use_kept,    ///< the clocks are compared now: handle take_kept_chunk() as the next reply
    restart      ///< the source's log no longer has the changes to the copied records
  };
  /// `records`: how many events the reply has. `rate`: Topology::move_rate. `time_ms`: `now` on this shard's
  /// clock.
  Action on_reply(const peer::SlotsReply& reply, std::size_t records, std::uint64_t rate, TimePoint now,
                  std::uint64_t time_ms);
  /// Requires that on_reply() has just returned use_kept for `probe`.
  peer::SlotsReply take_kept_chunk(const peer::SlotsReply& probe);
  /// The expiry time of an event of the last reply, on this shard's clock. 0: never.
  std::uint64_t expiry_of(const Event& event) const;
  void on_logged(Seq last) { logged_ = last; }

  struct Arrived {
    ShardId from;
    std::uint64_t change = 0;  // ShardInfo::change of the source during its hold
    Position last;             // in the source's log; no later event touches the slots
    std::string epochs{};      // see SlotsReply
  };
  /// Set when the source holds the slots and all their events are committed here (M4).
  std::optional<Arrived> arrived(Seq commit) const;

  struct Progress {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
    std::uint64_t records_left = 0;  // an estimate
  };
  Progress progress() const;

 private:
  peer::SlotsWanted next_request(bool is_paused, TimePoint now) const;
  void on_chunk(const peer::SlotsReply& reply, std::size_t records, std::uint64_t rate, TimePoint now);
  void on_changes(const peer::SlotsReply& reply, std::uint64_t rate, TimePoint now);

  Address self_;
  std::uint64_t chunk_bytes_;
  MoveRules rules_;
  ShardId source_;
  std::uint64_t placement_ = 0;
  std::uint64_t process_ = 0;

  Position followed_;     // the source's changes up to here have arrived
  std::string next_key_;  // where the next chunk starts
  bool has_all_chunks_ = false;
  bool has_followed_ = false;      // changes have been fetched since the last chunk
  bool is_close_ = false;          // few changes were left at the last reply
  std::uint64_t held_change_ = 0;  // as Arrived::change, once the last change has arrived; otherwise 0
  std::string source_epochs_;
  Seq logged_;                 // in this shard's log
  TimePoint may_hold_from_{};  // after a hold that ended without a change of owner
  std::uint64_t records_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t estimated_records_ = 0;

  ClockOffset offset_;
  bool is_probing_ = false;  // the last reply was too slow to set offset_
  /// A large first chunk that was too slow. Empty chunks are requested until offset_ is known.
  std::optional<peer::SlotsReply> kept_chunk_;

  std::uint64_t last_request_ = 0;
  bool is_waiting_ = false;  // for the reply to last_request_
  peer::SlotsWanted wanted_ = peer::SlotsWanted::records;
  TimePoint requested_at_{};
  TimePoint due_at_{};         // of the next request or repeat
  TimePoint next_chunk_at_{};  // by the rate limit
};

}  // namespace dkv
