// Whether a copy is what it must be: the shard after the first n events of its history, record for record.
// Told every frame that primaries hand to their logs, it knows each shard's histories (a primary that dies
// may leave an end that is nobody's; a volatile shard may begin anew), and follows each copy through its own.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/message.hpp"
#include "actors/store/shard_copy.hpp"
#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "tests/linearizability/serializable.hpp"

namespace dkv::sim {

inline bool holds(const KeyRange& range, std::string_view key) {
  return key >= range.low && (range.high.empty() || key < range.high);
}

class PrefixCheck {
 public:
  struct Record {
    Position version;
    std::string value;
    bool operator==(const Record&) const = default;
  };
  using Records = std::map<std::string, Record>;

  /// The shard after the event at `last`, reserved and foreign records included.
  Records records_at(ShardId shard, Position last) const;
  /// Raises each key's entry to its last put or delete up to the event at `last`. Migrations do not count.
  void add_last_changes(ShardId shard, Position last, std::map<std::string, Position>& changes) const;
  /// A frame that a member appends. Empty, or how it differs from another one of the same positions.
  std::string appended(ShardId shard, const FrameBytes& bytes);
  /// Empty, or how the copy that `name` names differs from the history up to its last event.
  std::string problem_of(const std::string& name, ShardId shard, ShardCopy& copy);
  /// Whether the key is that of an outcome that its client has released. A copy may or may not have it.
  bool is_released(std::string_view key) const;
  /// The position before this event.
  Position before(ShardId shard, Position position) { return histories_[shard].at(position).prev; }
  /// Whether a frame ends with this event, so that no atomic batch continues after it.
  bool ends_frame(ShardId shard, Position position) const { return frame_ends_.contains({shard, position}); }
  /// The event of that number in the history that ends at `last`; zero where there is none.
  Position event_at(ShardId shard, Position last, Seq seq) const;
  /// Empty, or how what a watch of keys that begin with `prefix` was told of, in this order and up to `upto`,
  /// differs from what happened after `from`. It may not be undone either.
  std::string problem_of(const std::string& name, ShardId shard, const std::string& prefix, Position from,
                         const std::vector<WatchedEvent>& events, Position upto);
  /// Empty, or why a page of a scan, which says all of this range that is the shard's by `owners`, is not the
  /// shard as it was after one of the events that are in the history by now. It may not be undone either.
  /// `may_lose`: a page of what is no longer in the history need only have been written.
  std::string problem_of(const std::string& name, ShardId shard, const KeyRange& range,
                         const std::vector<rpc::ScanItem>& page, const SlotMap& owners, bool may_lose);
  /// To items of a page of keys only, as they were written.
  void add_values(std::vector<rpc::ScanItem>& page) const;
  /// Empty, or what a copy has shown that is not in the history which ends at `last`: it was not committed.
  std::string undone(ShardId shard, Position last) const;
  /// Empty, or a record that one shard has taken from another, though it is in none of the histories that end
  /// there: it was never committed.
  std::string copied_too_soon(const std::map<ShardId, Position>& ends) const;
  /// The puts and deletes of keys with this prefix, in the histories that end there.
  linear::Writes writes(std::string_view prefix, const std::map<ShardId, Position>& ends) const;

 private:
  struct Change;
  using Step = std::pair<const Position, Change>;
  struct Change {
    Position prev;
    EventType type;
    std::string key;
    std::string value;
    Position moved{};              // Event::version
    const Step* before = nullptr;  // at `prev`; none before the first
    bool is(const Position& after, const Event& event) const {
      return prev == after && type == event.type && key == event.key && value == event.value &&
             moved == event.version;
    }
    /// Of what it put there.
    Position version(Position position) const { return moved != Position{} ? moved : position; }
  };
  struct Follower {
    Position last;
    Records records;
    bool has_horizon = false;
  };

  /// The events of the histories that end there, without those of migrations.
  std::vector<const Step*> own_events(const std::map<ShardId, Position>& ends) const;
  Position event_of(ShardId shard, const rpc::ScanItem& item, bool may_lose) const;
  std::string problem_of_moment(ShardId shard, const KeyRange& range,
                                const std::map<std::string_view, Position>& page, Position newest,
                                const SlotMap& owners, bool may_lose) const;

  std::map<ShardId, std::map<Position, Change>> histories_;
  std::map<ShardId, std::set<std::string>> keys_;                   // that were ever written
  std::map<std::pair<std::string, Position>, std::string> values_;  // by key and version
  std::set<std::pair<ShardId, Position>> frame_ends_;
  std::map<std::string, Follower> followers_;
  std::map<ShardId, std::map<Position, std::string>> shown_;  // by whom
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> released_;  // the end, by client and first
};

}  // namespace dkv::sim
