#include "gateway/common/diagnosis/failover_log.hpp"

#include <utility>

namespace dkv {

namespace {
constexpr std::size_t kLoggedFailovers = 50;
}

void FailoverLog::observe(const TopologyPtr& topology, std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  const TopologyPtr before = std::exchange(last_, topology);
  if (before == nullptr) return;
  for (const ShardInfo& shard : topology->shards) {
    const ShardInfo* old = before->find_shard(shard.id);
    if (old == nullptr || old->primary == shard.primary) continue;
    entries_.push_front({now_ms, shard.name, before->find_node(old->primary)->name,
                         topology->find_node(shard.primary)->name, shard.epoch.value});
    if (entries_.size() > kLoggedFailovers) entries_.pop_back();
  }
}

std::vector<FailoverLog::Entry> FailoverLog::entries() const {
  const std::lock_guard lock(mutex_);
  return {entries_.begin(), entries_.end()};
}

}  // namespace dkv
