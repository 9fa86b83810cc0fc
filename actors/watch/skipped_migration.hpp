// M18: finds resume tokens that are past a migration in its destination, but not in its source. A watch from
// there would report a key's old changes, and never its newer ones.
//
// Watches issue no such token, except those of releases before 0.7.0 after a gap. A session can be one,
// because its positions are from different times.
#pragma once

#include <set>

#include "messages/session.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// `at` has a position for each shard of the topology. `omitted` are the shards that are read from their
/// first event, because the token has no position in them. Limit: the topology names only the last migration
/// of each shard. An earlier one is found only if its source is omitted.
bool may_have_skipped_migration(const ShardPositions& at, const std::set<ShardId>& omitted,
                                const Topology& topology);

}  // namespace dkv
