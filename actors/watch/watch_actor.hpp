// The watcher: one per node, on a thread of its own. It follows every shard's committed events (R17) at its
// primary, as long as somebody watches through this node, and tells each watch what concerns its prefixes, in
// the order of each shard, without a gap that is not told and without repetition. Who takes nothing is told
// nothing until it does, and holds up nobody. README.md in this folder is the contract.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "actors/migration/move_rules.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/watch/shard_stream.hpp"
#include "actors/watch/watch_rules.hpp"

namespace dkv {

class WatchActor : public Actor {
 public:
  /// What a watch may leave untaken, about, before it is told no more.
  static constexpr std::uint64_t kMaxUntakenBytes = std::uint64_t{1} << 20;

  /// `process`: different in every run.
  WatchActor(Address self, std::uint64_t process, const MoveRules& rules = {}, const WatchRules& watch_rules = {})
      : self_(self), process_(process), rules_(rules), watch_rules_(watch_rules) {}

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_wake(TimePoint, Effects&) override {}  // what is due is done at the turn's end
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

 private:
  /// The one with the number kPortWatch has the subscriptions of the `watch` port. It is never parked.
  struct Watch {
    std::set<std::string> prefixes;
    ShardPositions from;                    // as asked for
    ShardPositions scanned;                 // likewise, until it is opened
    Position scope{};                       // see token_scope()
    std::size_t unbegun = 0;                // shards in which it has not begun
    std::map<ShardId, Position> removed{};  // where it is in shards that are no more
    bool placed = false;                    // in streams_: once the topology is known
    bool opened = false;
    std::optional<std::set<std::string>> probed{};  // a probe's prefixes; `prefixes` is then empty
    std::uint64_t untaken = 0;  // bytes
    bool parked = false;
    bool has_started = false;     // its client has a token or an event, so nothing is skipped without a gap
    bool began_isolated = false;  // at the newest events, under a topology that may be out of date
    bool passed_move = false;     // and its token does not show that yet
  };

  void handle(TopologyChanged message, TimePoint now, Effects& out);
  void handle(OpenWatch message, TimePoint now, Effects& out);
  void handle(CloseWatch message, TimePoint now, Effects& out);
  void handle(WatchTaken message, TimePoint now, Effects& out);
  void handle(WatchSubscription message, TimePoint now, Effects& out);
  void handle(peer::ChangesReply message, TimePoint now, Effects& out);
  void handle(RegisterReach message, TimePoint now, Effects& out);
  template <class Other>
  void handle(Other, TimePoint, Effects&) {}

  void learn_shards(const TopologyPtr& before, Effects& out);
  void place(std::uint64_t number, Watch& watch);
  void resume(std::uint64_t number, Watch& watch);
  void reopen(std::uint64_t number, WatchNews::Kind gap, ShardId diverged = {});
  void restart_everywhere(std::uint64_t number, std::optional<WatchNews::Kind> gap);
  bool needs_shard(std::uint64_t number, ShardId shard) const;
  void take_skip(ShardId shard, const ShardStream::Skip& skip, Effects& out);
  std::size_t begin_in_empty_shards(std::uint64_t number);
  std::size_t narrow_to_slots(std::uint64_t number, const Watch& watch);
  bool may_go_on(std::uint64_t number, const SlotsCame& came) const;
  void tend_held(Effects& out);
  void check_scanned(const ShardStream::News& news, ShardId shard, Effects& out);
  bool has_passed(std::uint64_t number, ShardId shard, Position scanned) const;
  void open_if_begun(std::uint64_t number, Watch& watch, Effects& out);
  void tell(const ShardStream::News& news, ShardId shard, ShardStream::Told& told, Effects& out);
  void tell_gap(std::uint64_t number, ShardId shard, WatchNews::Kind kind, Effects& out);
  void deliver(WatchNews news, Effects& out);
  void schedule_progress(TimePoint now);
  void note_arrival(NodeId from, TimePoint now);
  void find_stalled_shards(TimePoint now);
  void name_unreachable(WatchNews& progress) const;
  void tell_progress(Effects& out);
  void tell_progress(std::uint64_t number, Effects& out);
  ShardPositions positions(std::uint64_t number) const;
  void send(WatchNews news, Effects& out) const;
  bool is_isolated() const { return connected_since_ == kNever; }

  Address self_;
  std::uint64_t process_;
  MoveRules rules_;
  WatchRules watch_rules_;
  TopologyPtr topology_;
  TimePoint connected_since_ = kNever;  // to a majority of the keepers; kNever: isolated
  std::map<ShardId, ShardStream> streams_;
  std::vector<ShardId> empty_shards_;  // without slots
  std::map<std::uint64_t, Watch> watches_;
  std::set<std::uint64_t> catching_up_;  // watches that have `scanned` positions
  std::vector<ShardId> stalled_;  // whose changes did not arrive at the last progress
  TimePoint progress_at_ = kNever;
};

}  // namespace dkv
