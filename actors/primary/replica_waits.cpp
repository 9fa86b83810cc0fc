#include "actors/primary/replica_waits.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

NodeId ReplicaWaits::tick(Seq durable, TimePoint now) {
  if (!std::ranges::equal(replicas_, tracker_.counted(), {}, &Replica::node)) follow_counted(durable);
  const NodeId awaited = std::exchange(last_, {});
  Seq least{UINT64_MAX};
  for (Replica& replica : replicas_) {
    const Seq synced = tracker_.durable_on(replica.node);
    if (synced < least) {
      least = synced;
      last_ = replica.node;
    }
    if (replica.since != kNever && synced >= replica.awaited)
      replica.latency->add(now - std::exchange(replica.since, kNever), now);
    if (replica.since != kNever || durable <= replica.awaited) continue;
    replica.awaited = durable;
    if (synced >= durable) {
      replica.latency->add(Duration::zero(), now);
    } else {
      replica.since = now;
    }
  }
  return awaited;
}

void ReplicaWaits::follow_counted(Seq durable) {
  std::vector<Replica> counted;
  for (const NodeId node : tracker_.counted()) {
    const auto known = std::ranges::find(replicas_, node, &Replica::node);
    if (known != replicas_.end()) {
      counted.push_back(*known);
      continue;
    }
    counted.push_back({node, std::make_shared<CopyLatency>(slow_request_), durable});
    if (const NodeInfo* info = state_.topology->find_node(node))
      state_.copy.measures().show_latency(info->name, counted.back().latency);
  }
  replicas_ = std::move(counted);
}

}  // namespace dkv
