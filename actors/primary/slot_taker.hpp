// Takes slots for a shard from another one: asks that one's primary for their records, some at a time, and in
// between for what has happened since. When it has nearly all it has the giver hold them; and when it has
// all, and that is committed here, they can be made this shard's.
//
// One question is under way at a time, so that each answer is as of a later moment than those before. What it
// has is nobody's yet: another primary removes it, and begins anew.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/primary/clock_offset.hpp"
#include "actors/primary/move_rules.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

class SlotTaker {
 public:
  SlotTaker(Address self, std::uint64_t chunk_bytes, const MoveRules& rules)
      : self_(self), chunk_bytes_(chunk_bytes), rules_(rules) {}

  /// Of all slots that are to go from `from` to this shard by that Topology::placement. `process`: different
  /// for every primary of the shard.
  void begin(ShardId from, std::uint64_t placement, std::uint64_t process, TimePoint now);
  void end() { from_ = {}; }
  bool is_taking() const { return from_ != ShardId{}; }
  ShardId from() const { return from_; }
  std::uint64_t placement() const { return placement_; }
  /// Another one by which the same slots are on their way. What was held by the one before is not any more.
  void go_on_by(std::uint64_t placement);

  /// Asks the giver's primary what is due.
  void ask(const Topology& topology, TimePoint now, Effects& out);
  TimePoint wake_at() const { return is_taking() ? due_at_ : kNever; }

  enum class Answer : std::uint8_t {
    useless,  ///< to nothing that was asked, refused, or too late to compare clocks by
    events,   ///< they are to be logged
    lost      ///< what follows what it has is not known any more: it must begin anew
  };
  /// `rate`: as Topology::move_rate. `time_ms`: `now` on this shard's clock.
  Answer take(const peer::SlotsReply& reply, std::size_t records, std::uint64_t rate, TimePoint now,
              std::uint64_t time_ms);
  /// When an event of the last answer expires on this shard's clock; 0: never.
  std::uint64_t expiry_of(const Event& event) const;
  /// The last answer's events, up to there.
  void logged(Seq upto) { logged_ = upto; }

  /// From whom, and in which state of that shard (ShardInfo::change), the slots can be taken now.
  struct Arrived {
    ShardId from;
    std::uint64_t change = 0;
    Position last;  // nothing happened to them there after it
  };
  std::optional<Arrived> arrived(Seq commit) const;

  struct Progress {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
    std::uint64_t left = 0;  // records, about
  };
  Progress progress() const;

 private:
  peer::SlotsWanted next_question(bool is_paused, TimePoint now) const;

  Address self_;
  std::uint64_t chunk_bytes_;
  MoveRules rules_;
  ShardId from_;
  std::uint64_t placement_ = 0;
  std::uint64_t process_ = 0;

  Position followed_;          // all that has happened there up to this is here
  std::string next_key_;       // from where on records are to be copied
  bool is_copied_ = false;     // all of them
  bool is_followed_ = false;   // since the last records came
  bool is_close_ = false;      // the last answer had nearly all that there was
  std::uint64_t held_ = 0;     // the giver's state, once all that ever happened in it is here; 0: not yet
  Seq logged_;                 // here
  TimePoint may_hold_from_{};  // it had to go on without a change of owner
  std::uint64_t records_ = 0;  // copied
  std::uint64_t bytes_ = 0;
  std::uint64_t all_records_ = 0;  // that there are, about

  ClockOffset offset_;
  bool is_probing_ = false;  // the last answer was too slow to set offset_

  std::uint64_t last_request_ = 0;
  bool is_asking_ = false;  // last_request_
  peer::SlotsWanted asked_ = peer::SlotsWanted::records;
  TimePoint due_at_{};      // when to ask (again)
  TimePoint asked_at_{};
  TimePoint records_at_{};  // and for records, by the rate
};

}  // namespace dkv
