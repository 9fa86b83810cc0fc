// Decides which copy of one shard leads once some nodes are lost for good. Does no I/O.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gateway/common/diagnosis/measures/write_risk.hpp"

namespace dkv {

enum class ShardAction : std::uint8_t {
  keep,     ///< a surviving primary serves
  elect,    ///< its copies are expected to choose a primary by themselves
  force,    ///< it needs a forced promotion
  blocked,  ///< only an operator can decide
};

enum class ShardObstacle : std::uint8_t {
  none,
  no_copy,     ///< all its nodes are lost
  empty,       ///< all surviving copies are
  incomplete,  ///< the copy with the most writes is damaged, or was never filled
  histories,   ///< the copies may have diverged
  opening,     ///< a copy has not read its log yet
};

struct PrimaryChoice {
  ShardId shard;
  Epoch epoch;  // the register's, when the choice was made
  ShardAction action = ShardAction::blocked;
  ShardObstacle obstacle = ShardObstacle::none;
  NodeId primary{};                     // 0 if it is blocked
  bool is_complete = false;             // that copy has every acknowledged write that the survivors know of
  WriteRisk risk = WriteRisk::unknown;  // of continuing with that copy, or with the best one if it is blocked
  std::optional<Seq> last_event{};      // of that copy; unknown until it has read its log
  /// The surviving copies that were in sync, and their last events. A rebuild of the keepers forgets them.
  std::map<NodeId, Seq> in_sync{};
  bool follows_cut = false;    // an earlier run may have forced it, so `risk` is at least unknown
  bool has_other_cut = false;  // it was forced, but probably in another recovery. Only the account says so
};

struct ChoiceContext {
  std::vector<NodeId> lost;
  bool rebuilds_keepers = false;               // that is yet to happen
  bool has_waited = false;                     // long enough for an ordinary failover
  std::map<NodeId, std::size_t> promotions{};  // of other shards; decides between equal copies
};

/// `earlier` is the choice that the operator has confirmed, or null. Never chooses a copy that is empty,
/// partial or damaged, or one of two histories.
PrimaryChoice choose_primary(const ClusterView& view, const ShardInfo& shard, const ChoiceContext& context,
                             const PrimaryChoice* earlier);

/// Whether `now` forces a promotion that may lose more than the operator has agreed to.
bool risks_more(const PrimaryChoice& now, const PrimaryChoice* confirmed);

}  // namespace dkv
