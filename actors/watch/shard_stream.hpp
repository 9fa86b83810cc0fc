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
#include "actors/watch/token_positions.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

/// Whether the shard owns a slot that a key with one of these prefixes can have.
bool may_have_keys(const Topology& topology, ShardId shard, const std::set<std::string>& prefixes);

/// Whether the shard had such a slot before `boundary`. A token with that boundary is then not of these keys, and
/// has no position in the shard.
bool had_keys_before(Position boundary, const ShardInfo& shard, const std::set<std::string>& prefixes,
                     const Topology& topology);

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
  /// While fresh: the gap that it must be told. diverged, where it was is in no history of this shard; or too_old.
  std::optional<WatchNews::Kind> lost{};
  Epoch skippable{};          // while fresh: it is past the sources of the migrations up to this epoch
  bool is_in_filter = false;  // its prefixes are, from when it is first placed
  std::size_t told = 0;  // while an answer is taken: its place among those who are told something, from 1
};

class ShardStream {
 public:
  /// Of which log, and who asks.
  ShardStream(ShardId shard, std::uint64_t process, SafetyRule whole_groups)
      : shard_(shard), process_(process), whole_groups_(whole_groups) {}

  /// `watch` wants what follows `from`; zero: all that ever happened.
  void follow(std::uint64_t watch, std::set<std::string> prefixes, Position from);
  /// It leaves its position, and continues at the newest event. A Skip reports that, with `gap`. In the other
  /// shards it must be past the migrations up to `skippable`, or restart too.
  void restart(std::uint64_t watch, Epoch skippable, std::optional<WatchNews::Kind> gap);
  void leave(std::uint64_t watch);
  void add_prefix(std::uint64_t watch, const std::string& prefix);
  void remove_prefix(std::uint64_t watch, const std::string& prefix);
  /// Nothing more is told to it, and nothing lost.
  void park(std::uint64_t watch);
  void resume(std::uint64_t watch);
  /// All up to here has been told. Zero before the first event, and while it is not known where it begins.
  /// A pending_gap() while it waits for a gap.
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

  /// The shard has another primary: questions are asked anew.
  void ask_anew();
  /// Since when this node has reached the keepers; kNever: it is isolated.
  void set_connected_since(TimePoint since) { connected_since_ = since; }
  /// Those who are in an epoch after `newest`, the newest there is, have been in another history: they are to
  /// be told so when they have been refused for long.
  void give_up_foreign(Epoch newest, TimePoint now);
  /// Sends the questions that are due to the primary's node.
  void ask(NodeId primary, TimePoint now, Effects& out);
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
  /// A watch has continued at the newest event, without reading those before it.
  struct Skip {
    std::uint64_t watch = 0;
    std::optional<WatchNews::Kind> gap{};  // none: it has only now begun
    bool passes_migration = false;         // into this shard, and it may be behind in the source
  };
  struct News {
    std::vector<Skip> skips;
    std::vector<std::uint64_t> passed_move{};  // have entered an epoch that began with slots of another shard
    std::vector<Told> told;
    std::shared_ptr<const std::string> owner;  // of the events' bytes
    /// For each epoch that began: the event before it, and its first. The history has none between them.
    std::vector<std::pair<Position, Position>> epoch_changes{};
  };
  /// Whether a watch may be told what happened after those slots came.
  using MayGoOn = std::function<bool(std::uint64_t watch, const SlotsCame&)>;
  News take(peer::ChangesReply reply, const Topology& topology, TimePoint now, const MayGoOn& may_go_on);
  /// Those who may not yet. They are told nothing more until let_go_on().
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
  void skip(Cursors::iterator cursor, const peer::ChangesReply& reply, const Topology& topology, News& news);
  bool passes_migration(Epoch skippable, Position upto, const Topology& topology) const;
  bool has_waited_for_topology(TimePoint since, TimePoint now) const;
  void hold(Follower& follower, const SlotsCame& came, Epoch next_epoch);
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
  TimePoint connected_since_ = kNever;
};

}  // namespace dkv
