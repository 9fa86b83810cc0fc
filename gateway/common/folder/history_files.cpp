#include "gateway/common/folder/history_files.hpp"

#include <sstream>
#include <utility>

#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {

/// One line "EPOCH ID" for each state.
constexpr const char* kShardHistoryFile = "/history";

std::string history_lines(const ShardHistory& history) {
  std::ostringstream lines;
  for (const ShardHistory::State& state : history.states())
    lines << state.epoch.value << ' ' << state.id << '\n';
  return lines.str();
}

void add_state_of(const Topology& topology, ShardId id, ShardHistory& history) {
  if (const ShardInfo* shard = topology.find_shard(id)) history.add({shard->epoch, shard->change});
}

}  // namespace

void HistoryFiles::learn(const TopologyPtr& topology) {
  const std::lock_guard lock(mutex_);
  newest_ = topology;
  for (auto& [shard, kept] : all_) add_state_of(*topology, shard, kept.history);
}

std::shared_ptr<ShardHistory> HistoryFiles::open(ShardId shard, const std::string& folder) {
  Kept kept{folder, {}, 0};
  std::istringstream lines(text_or_empty(folder + kShardHistoryFile));
  for (ShardHistory::State state; lines >> state.epoch.value >> state.id; kept.saved_id = state.id)
    kept.history.add(state);
  const std::lock_guard lock(mutex_);
  if (newest_) add_state_of(*newest_, shard, kept.history);
  return std::make_shared<ShardHistory>((all_[shard] = std::move(kept)).history);
}

void HistoryFiles::forget(ShardId shard) {
  const std::lock_guard lock(mutex_);
  all_.erase(shard);
}

void HistoryFiles::save() {
  std::unique_lock lock(mutex_);
  for (auto& [shard, kept] : all_) {
    const auto& states = kept.history.states();
    if (states.empty() || states.back().id == kept.saved_id) continue;
    const std::uint64_t id = states.back().id;
    const std::string lines = history_lines(kept.history);
    lock.unlock();  // learn() adds and removes no entry
    if (write_small_file(kept.folder + kShardHistoryFile, lines)) kept.saved_id = id;
    lock.lock();
  }
}

}  // namespace dkv
