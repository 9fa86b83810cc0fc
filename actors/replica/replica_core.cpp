#include "actors/replica/replica_core.hpp"

#include <utility>

namespace dkv {

ReplicaCore::ReplicaCore(Address self, const std::shared_ptr<Store>& store, CopyOptions copy_options,
                         ReplicaOptions options)
    : state{self, options, ShardCopy(self, store, std::move(copy_options)),
            SnapshotDestination(self, options.process, options.snapshot_chunk_bytes, store->importing())} {}

void ReplicaCore::raise_epoch(Epoch epoch, TimePoint now) {
  upstream.highest_epoch = epoch;
  upstream.was_reached = false;
  stash.clear();
  puller.schedule(now);
  if (state.snapshot.waits_for_first() && !state.snapshot.store_is_partial()) {
    // Only the previous primary asked for a snapshot. The new one may have another history, or a longer log.
    state.snapshot.give_up();
    puller.want();
  }
}

bool ReplicaCore::is_commit_binding() const {
  if (state.shard().epoch != upstream.highest_epoch) return true;  // the topology is still to come
  return state.is_folder_registered();
}

}  // namespace dkv
