#include "gateway/recovery/recover/surviving_history.hpp"

#include <utility>

#include "gateway/recovery/recover/loss_account.hpp"
#include "messages/admin/backup.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/try.hpp"

namespace dkv {

namespace {

/// A chunk has at least one record, whatever its size.
constexpr std::uint64_t kEpochChunkBytes = 256;

Result<EpochList> read_epoch_list(Client& client, const NodeInfo& primary, ShardId shard) {
  const backup::Query query{0, backup::ChunkQuery{std::string(kEpochsKey), kEpochChunkBytes}, 0};
  auto answers = client.maintain({{primary.rpc, {shard, rpc::Service::backup, backup::encode(query)}}});
  DKV_TRY(auto answer, std::move(answers.front()));
  if (const auto state = backup::take_state(answer); !state) return state.error();
  DKV_TRY(const auto chunk, backup::decode_chunk(answer));
  DKV_TRY(const auto records, decode_records(chunk.records));
  if (records.empty() || records.front().key != kEpochsKey) return EpochList();
  return EpochList::decode(records.front().value);
}

}  // namespace

SurvivingHistory::SurvivingHistory(TopologyPtr topology, std::map<ShardId, EpochList> epochs)
    : topology_(std::move(topology)), epochs_(std::move(epochs)), last_cut_(last_cut_of(*topology_)) {
  for (const ShardInfo& shard : topology_->shards) {
    epochs_.try_emplace(shard.id);
    is_sure_[shard.id] = is_sure(shard);
  }
}

Result<SurvivingHistory> SurvivingHistory::read(Client& client, const ClusterView& view) {
  std::map<ShardId, EpochList> epochs;
  for (const ShardInfo& shard : view.topology->shards) {
    if (view.slots_of(shard.id) == 0) continue;
    const NodeInfo* primary = view.server_of(shard.id);
    if (primary == nullptr)
      return Error{Errc::unavailable, "shard " + shard.name + " has no primary: see distrikv status"};
    if (!view.topology->format_9) continue;
    DKV_TRY(epochs[shard.id], read_epoch_list(client, *primary, shard.id));
  }
  return SurvivingHistory(view.topology, std::move(epochs));
}

bool SurvivingHistory::is_sure(const ShardInfo& shard) const {
  if (last_cut_ == Epoch{}) return true;
  if (shard.gained > last_cut_) return false;
  const Epoch cut = last_cut_of(*topology_, shard);
  if (cut == Epoch{}) return true;
  const EpochList& epochs = epochs_.at(shard.id);
  const bool has_missed_migration = shard.gained != Epoch{} && epochs.excludes({shard.gained, Seq{1}}, 0);
  return !has_missed_migration && epochs.lacks({Epoch{cut.value - 1}, Seq{1}}, 0) != Truth::unknown;
}

bool SurvivingHistory::lacks(std::string_view key, Position version) const {
  const ShardInfo& shard = owner_of(key);
  if (!is_sure_.at(shard.id)) return version.epoch < last_cut_;
  // A record that has migrated keeps the version from its former shard's history.
  if (version.epoch < shard.gained) return false;
  return last_cut_of(*topology_, shard) != Epoch{} && epochs_.at(shard.id).excludes(version, 0);
}

/// The lost nodes may have reached higher epochs than the cluster has now.
bool SurvivingHistory::is_newer(std::string_view key, Position found, Position lost) const {
  const Epoch cut = last_cut_of(*topology_, owner_of(key));
  return found >= lost || found.epoch >= (cut == Epoch{} ? last_cut_ : cut);
}

std::vector<std::string> SurvivingHistory::unsure_shards() const {
  std::vector<std::string> names;
  for (const ShardInfo& shard : topology_->shards) {
    if (!is_sure_.at(shard.id)) names.push_back(shard.name);
  }
  return names;
}

}  // namespace dkv
