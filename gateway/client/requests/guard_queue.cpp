#include "gateway/client/requests/guard_queue.hpp"

#include <algorithm>

namespace dkv::client {

void GuardQueue::hold(Batch& batch) {
  const auto guards = std::ranges::lower_bound(batch.order, batch.first_guard());
  held_.push_back({batch.ticket, {batch.order.begin(), guards}});
  batch.order.erase(batch.order.begin(), guards);
  if (!batch.order.empty())
    sender_.dispatch(batch, {batch.ticket, 0, static_cast<std::uint32_t>(batch.order.size()), {}});
}

void GuardQueue::release() {
  if (std::ranges::none_of(held_, [this](const Held& held) { return has_changed(held); })) return;
  std::set<ShardId> blocked;
  for (Held& held : held_) {
    if (!orders_batches()) blocked.clear();
    if (orders_batches() || has_changed(held)) release(held, blocked);
  }
  std::erase_if(held_, [](const Held& held) { return held.places.empty(); });
}

bool GuardQueue::has_changed(const Held& held) {
  const Batch* batch = batches_.find(held.ticket);
  return batch == nullptr || batch->unfinished != held.unfinished;
}

ShardId GuardQueue::shard_of(const Batch& batch, std::uint32_t place) {
  const RouteTable* routes = cluster_.topology().routes();
  if (routes == nullptr) return {};
  return routes->route_of(batch.routing_key(place, *routes->topology())).shard;
}

/// Adds the shards that have not answered this batch's guards to `blocked`.
void GuardQueue::release(Held& held, std::set<ShardId>& blocked) {
  Batch* const batch = batches_.find(held.ticket);
  const std::vector<std::uint32_t> places = std::exchange(held.places, {});
  if (batch == nullptr) return;
  for (std::uint32_t guard = batch->first_guard(); guard < batch->operations.size(); ++guard) {
    if (!batch->finished[guard]) blocked.insert(shard_of(*batch, guard));
  }
  std::vector<std::uint32_t> ready;
  for (const std::uint32_t place : places) {
    if (auto refusal = batch->refusal_by_guard(place)) {
      batch->finish(place, std::move(*refusal));
    } else {
      const bool waits = !batch->reads_replica(place) && blocked.contains(shard_of(*batch, place));
      (waits ? held.places : ready).push_back(place);
    }
  }
  // Without a topology, all keys count as one shard's. Look again when there is one.
  if (cluster_.topology().routes() != nullptr) held.unfinished = batch->unfinished;
  if (ready.empty()) return batches_.complete_if_done(*batch);
  on_ready_(held.ticket, [&] { sender_.redispatch(batch->share_of(ready)); });
}

}  // namespace dkv::client
