// One shard's committed events, for those who follow it through this node. Most of them are at the same
// place, the shard's newest event; who comes back, or has been slow, is behind it. A *cursor* goes through
// the history, one question to the primary at a time, for all who are where it is. Who is behind waits for
// one that comes by, or gets one of its own, and two that meet become one.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/watch/prefix_filter.hpp"
#include "actors/watch/prefix_index.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

/// Where a watch starts in a shard that has none of its slots in this topology. The shard need not be asked: it
/// gets slots only with a new epoch (M5), and none of the watch's keys changes there before.
inline Position boundary_after(const Topology& topology) { return {Epoch{topology.version + 1}, Seq{}}; }
/// Whether it is the start of an epoch, and not an event.
inline bool is_boundary(Position position) { return position.epoch != Epoch{} && position.seq == Seq{}; }

/// Whether the shard owns a slot that a key with one of these prefixes can have.
bool may_have_keys(const Topology& topology, ShardId shard, const std::set<std::string>& prefixes);

/// One watch in one shard.
struct Follower {
  enum class State : std::uint8_t {
    fresh,      // it begins at the newest committed event, which is being asked for
    asleep,     // at `boundary`, until the shard gains slots; nothing is asked for it
    waiting,    // for a cursor at `from`
    following,  // is where `cursor` is
    held,       // at `from`, until it has been told what `came` asks for
    parked      // at `from`, until resume()
  };
  std::uint64_t watch = 0;
  std::set<std::string> prefixes{};
  State state = State::fresh;
  Position from{};
  std::uint64_t cursor = 0;
  SlotsCame came{};
  Epoch next_epoch{};              // while held: of the event after `from`; zero if that is not known
  Position boundary{};             // zero, or see boundary_after(): earlier events are not reported
  TimePoint ahead_since = kNever;  // its boundary is from a topology that this node does not have
  /// Fresh again, and to be told so: diverged, where it was is in no history of this shard; or too_old.
  std::optional<WatchNews::Kind> lost{};
  bool is_in_filter = false;  // its prefixes are, from when it is first placed
  std::size_t told = 0;  // while an answer is taken: its place among those who are told something, from 1
};

class ShardStream {
 public:
  /// Of which log, and who asks.
  ShardStream(ShardId shard, std::uint64_t process, SafetyRule whole_groups)
      : shard_(shard), process_(process), whole_groups_(whole_groups) {}

  /// `watch` wants what follows `from`; zero: all that ever happened; none: what follows the newest event.
  void follow(std::uint64_t watch, std::set<std::string> prefixes, std::optional<Position> from);
  /// `from` is a position of another cluster. `watch` gets a gap, and then what follows the newest event.
  void follow_after_gap(std::uint64_t watch, std::set<std::string> prefixes, Position from);
  void leave(std::uint64_t watch);
  void add_prefix(std::uint64_t watch, const std::string& prefix);
  void remove_prefix(std::uint64_t watch, const std::string& prefix);
  /// Nothing more is told to it, and nothing lost.
  void park(std::uint64_t watch);
  void resume(std::uint64_t watch);
  /// All up to here has been told. Zero before the first event, and while it is not known where it begins.
  Position position(std::uint64_t watch) const;

  /// Whether no event up to `last` is still to come.
  bool has_read(std::uint64_t watch, Position last) const;

  /// It is not known where it begins.
  bool is_fresh(std::uint64_t watch) const;

  /// It has no slot here, and does not need the shard.
  bool is_asleep(std::uint64_t watch) const { return followers_.at(watch).state == Follower::State::asleep; }

  /// Requires is_fresh(), and ends it.
  void begin_at(std::uint64_t watch, Position boundary);

  /// For a watch of a few slots; call it for every topology. While it is at a boundary, and the shard has
  /// gained no slots since, the shard is not asked.
  void sleep_or_wake(std::uint64_t watch, bool has_its_slots, const Topology& topology);

  /// It begins at the newest event once more, and is told that what lies between was left out.
  void begin_anew(std::uint64_t watch);

  /// The shard has another primary: questions are asked anew.
  void ask_anew();
  /// Those who are in an epoch after `newest`, the newest there is, have been in another history: they are to
  /// be told so when they have been refused for long.
  void give_up_foreign(Epoch newest, TimePoint now);
  /// Sends the questions that are due to the primary's node. `filters`: it understands prefixes.
  void ask(NodeId primary, bool filters, TimePoint now, Effects& out);
  TimePoint wake_at() const;
  /// The primary has not answered for a while, or has only refused.
  bool is_stalled(TimePoint now) const;
  /// The primary's node is sending large messages, and the answer may be among them.
  void note_arrival(TimePoint now) {
    if (unanswered_since_ != kNever) unanswered_since_ = now;
  }

  /// What an answer means to those who follow. All that is told of a watch goes up to position().
  struct Told {
    std::uint64_t watch = 0;
    std::vector<WatchedEvent> events;
  };
  struct News {
    std::vector<std::uint64_t> begun;          // no more fresh
    std::vector<std::uint64_t> passed_move{};  // have entered an epoch that began with slots of another shard
    WatchNews::Kind kind = WatchNews::Kind::events;
    std::vector<Told> told;
    std::shared_ptr<const std::string> owner;  // of the events' bytes
    /// For each epoch that began: the event before it, and its first. The history has none between them.
    std::vector<std::pair<Position, Position>> epoch_changes{};
  };
  /// Whether a watch may be told what happened after those slots came.
  using MayGoOn = std::function<bool(std::uint64_t watch, const SlotsCame&)>;
  News take(peer::ChangesReply reply, const Topology& topology, TimePoint now, const MayGoOn& may_go_on);
  /// It may not yet: it is told nothing more until let_go_on().
  void hold(std::uint64_t watch, const SlotsCame& came, Epoch next_epoch = {});
  /// Those who may not yet. They are asked about again, and let go on.
  const std::map<std::uint64_t, Follower*>& held() const { return held_; }
  void let_go_on(std::uint64_t watch);

 private:
  /// A question to the primary.
  struct Question {
    std::uint64_t request = 0;  // 0: none is on its way
    TimePoint at{};             // when to ask (again)
    /// Null, or they cover every follower that is in the filter. So any may join the cursor meanwhile.
    PrefixFilter::Prefixes prefixes{};
    int dropped = 0;  // questions before it, because a new prefix was not covered
  };
  using Followers = std::map<std::uint64_t, Follower*>;  // by watch
  struct Cursor {
    Position at;
    PrefixIndex index;
    Followers followers;
    Question question;
    TimePoint refused_since = kNever;
  };
  using Cursors = std::map<std::uint64_t, Cursor>;

  void ask_due(Question& question, Position from, NodeId primary, TimePoint now, Effects& out);
  void add_to_filter(const std::string& prefix);
  void place(Follower& follower, Position at);
  void join(Follower& follower, std::uint64_t number, Cursor& cursor);
  void remove_from_place(Follower& follower);
  void begin_cursors();
  Position read_upto(const Follower& follower) const;
  void leave_boundary(Follower& follower, Position newest, const Topology& topology, TimePoint now);
  void begin_fresh(const peer::ChangesReply& reply, const Topology& topology, TimePoint now, News& news);
  void skip(Cursors::iterator cursor, const peer::ChangesReply& reply, News& news);
  void go_through(Cursors::iterator cursor, peer::ChangesReply reply, bool is_filtered, TimePoint now,
                  const MayGoOn& may_go_on, News& news);
  Cursors::iterator pass_unwanted(Cursors::iterator cursor, Position upto);
  bool hold_back(Cursors::iterator cursor, const FrameView& frame, const MayGoOn& may_go_on, News& news);
  bool go_through(Cursor& cursor, std::uint64_t number, const FrameView& frame, std::uint64_t clock_ms,
                  News& news);
  void let_join(Cursor& cursor, std::uint64_t number);
  Cursors::iterator meet(Cursors::iterator cursor);
  void merge(Cursors::iterator from, Cursors::iterator into);

  ShardId shard_;
  std::uint64_t process_;
  SafetyRule whole_groups_;
  std::uint64_t last_request_ = 0;
  std::uint64_t last_cursor_ = 0;
  std::map<std::uint64_t, Follower> followers_;  // by watch
  Cursors cursors_;
  PrefixFilter filter_;
  std::multimap<Position, Follower*> waiting_;
  Followers held_;
  Followers fresh_;        // not asked for yet
  Followers asked_fresh_;  // by fresh_question_
  Question fresh_question_;
  TimePoint unanswered_since_ = kNever;
};

}  // namespace dkv
