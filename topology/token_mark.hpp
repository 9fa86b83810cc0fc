// The mark of a resume token: the cluster that issued it.
//
// A cluster that is wiped and filled again repeats the positions of the old one. So a watch's token names one
// of its cluster's founders (identity.hpp), in an entry for a shard id that is never reached. Nodes before
// 0.7.0 take it for a removed shard, and return it unchanged. For them it must look like no event, and its
// epoch must not be a raised one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "messages/session.hpp"
#include "topology/identity.hpp"

namespace dkv {

inline constexpr ShardId kTokenMarkShard{UINT32_MAX};

/// The position in that entry. It is never zero. Founders are random, so any of their bits will do.
inline Position token_mark_of(std::uint64_t founder) { return {Epoch{founder % UINT32_MAX + 1}, Seq{}}; }

/// None while the node does not know its cluster.
inline std::optional<Position> token_mark(const ClusterIdentity& own) {
  if (own.founders.empty()) return std::nullopt;
  return token_mark_of(own.founders.front());
}

/// Removes the mark from `token`, unless it names another cluster. Returns whether it does. A token without a
/// mark is trusted, and so is any token while the node does not know its cluster.
inline bool keep_only_foreign_mark(ShardPositions& token, const ClusterIdentity& own) {
  const auto mark = std::ranges::find(token, kTokenMarkShard, &ShardPositions::value_type::first);
  if (mark == token.end()) return false;
  const auto is_named = [&](std::uint64_t founder) { return token_mark_of(founder) == mark->second; };
  // An older node sets the mark to zero if it distrusts the token's boundaries. Another node may know a
  // keeper as a founder before this one does.
  const bool is_trusted = mark->second == Position{} || own.founders.empty() ||
                          std::ranges::any_of(own.founders, is_named) ||
                          std::ranges::any_of(own.lineage.keepers, is_named, &Keeper::incarnation);
  // The mark alone is no token of any cluster. Without it, the watch would silently start at the newest
  // events.
  if (!is_trusted || token.size() == 1) return true;
  token.erase(mark);
  return false;
}

}  // namespace dkv
