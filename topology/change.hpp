// A change of the topology, exact (R12): it names the state of each shard that it was made from, by the id of
// the change that made that state, and fits nothing else. The same holds for the layout, which is no shard's.
// It is a function on the newest topology, not a whole next one: so the changes of different shards do not
// conflict, and a register's round may make several at once.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// What becomes of one shard.
struct ShardEdit {
  std::uint64_t expected = 0;  // ShardInfo::change of the state that `next` was made from
  /// Its members, in-sync set and folders hold from then on; id, name, weight and store must be what they
  /// are; epoch and change are the register's to set.
  ShardInfo next;
  /// The primary begins an epoch, the new topology's version, though it may be the same node (R6). A change
  /// of primary begins one without being asked.
  bool begins_epoch = false;
  /// The new epoch may lack acknowledged writes, and becomes ShardInfo::cut.
  bool cuts_history = false;
};

/// A keeper's seat: given to another node, or a new one.
struct SeatEdit {
  std::optional<NodeId> from;  // who has it; nobody: there will be more seats
  NodeId to;
  std::uint64_t incarnation = 0;  // of the folder of `to`
};

/// What becomes of the nodes, and of the keepers' seats.
struct LayoutEdit {
  std::uint64_t expected = 0;     // Topology::layout of the state that it was made from
  std::vector<NodeInfo> nodes;    // all of them, ordered by id
  std::vector<SeatEdit> seats;    // seats are never taken away: see actors/keeper/README.md
  std::vector<NodeId> leaving{};  // all of them, ordered
  std::optional<std::vector<User>> users{};  // all of them, if they change
  std::optional<std::uint32_t> min_in_sync{};  // or kDefaultMinInSync
  std::optional<std::vector<Quota>> quotas{};  // all of them, if they change
  std::optional<HealSettings> healing{};
  std::optional<std::vector<NodeId>> drained{};  // all of them, if they change
  std::optional<bool> compression{};
};

/// Which shards there are, how much each is to hold, and so where slots are to be.
struct PlacementEdit {
  std::uint64_t expected = 0;    // Topology::placement of the state that it was made from
  SlotMap goal{};                // of slots of one kind of store, a shard of that kind
  std::vector<ShardInfo> added;  // by ids that no shard ever had; they have no slots yet
  std::vector<ShardId> removed;  // that have none any more
  std::vector<std::pair<ShardId, std::uint32_t>> weights;  // where they change
  std::uint64_t move_rate = kAnyMoveRate;
};

/// The slots that are one shard's and are to be another's have arrived there: they change their owner.
struct OwnerEdit {
  std::uint64_t placement = 0;  // Topology::placement by which they were on their way
  ShardId from;
  ShardId to;
  Position last{};  // no later event of `from` concerns them
  Position arrived{};  // a committed event of `to`, by which it had all their records
  std::string epochs{};  // see LastMove
};

/// At least one part; all of it is done, or nothing.
struct TopologyChange {
  std::uint64_t id = 0;  // not 0, and like no other change's
  std::vector<ShardEdit> shards;
  std::uint64_t least_version = 0;  // the topology that it is made in has this version, or a higher one
  std::optional<LayoutEdit> layout{};
  std::shared_ptr<const PlacementEdit> placement{};
  std::optional<OwnerEdit> owners{};  // with the edits of both shards
};

enum class Fit : std::uint8_t {
  fits,       ///< every shard, the layout and the placement are in the state that it was made from
  made,       ///< it is in this topology: one of them is in the state that it made
  overtaken,  ///< neither: another change came first, or came after it
};

Fit fit_of(const Topology& topology, const TopologyChange& change);

/// Adds what an older format has not recorded, as far as the rest tells. It is no change of the layout, so
/// the addresses of the topology file still apply.
Topology in_newest_format(Topology topology);

/// The topology that follows `from`, made by the change `id`: its version is one higher, and it has the newest
/// format.
Topology successor_of(const Topology& from, std::uint64_t id);

/// Makes a change that fits within a successor. On error `next` is unchanged. Errors: bad_request (it is no
/// change that could ever be made: it breaks a rule of check.hpp, or touches what it may not).
Result<void> make_change(Topology& next, const TopologyChange& change);

}  // namespace dkv
