// Estimates how many keys a copy holds, and their size. Writes do not know whether they add a key or replace
// one, so nothing is counted while writing. Instead, the memtables are sampled when somebody asks.
#pragma once

#include "actors/store/memtable.hpp"
#include "actors/store/store.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Sets `keys` and `bytes`. Reserved records are not counted as keys. `frozen` may be null. The key count is
/// exact for small memtables, and for memtables that hold only new keys or only stored ones. Takes a few
/// hundred store lookups at most. Call it on the reader's thread. With `missing`, the sample leaves out what
/// is not cached.
ShardUsage estimate_usage(const Memtable& active, const Memtable* frozen, Store& store, const SlotMap& slots,
                          ShardId shard, Uncached* missing);

}  // namespace dkv
