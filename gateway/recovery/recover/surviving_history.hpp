// Tells from a record's version whether a forced recovery has lost that write. Each primary's list of epochs
// says where its history was cut. So a key that was deleted afterwards is not taken for a lost one.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/reserved/epoch_list.hpp"

namespace dkv {

class SurvivingHistory {
 public:
  /// A shard without an entry in `epochs` has no list, as before topology format 9.
  SurvivingHistory(TopologyPtr topology, std::map<ShardId, EpochList> epochs);
  /// Asks the primaries, which needs an admin. Errors: unavailable if a shard has none; what they answer.
  static Result<SurvivingHistory> read(Client& client, const ClusterView& view);

  /// Whether the cluster lacks this write. In the shards of unsure_shards(), whether it may.
  bool lacks(std::string_view key, Position version) const;
  /// Whether the cluster's record with the version `found` was written after the lost one.
  bool is_newer(std::string_view key, Position found, Position lost) const;
  /// The shards that cannot tell their own earlier writes from lost ones. They have no list that reaches the
  /// last cut, or have gained slots since the end of their surviving copy.
  std::vector<std::string> unsure_shards() const;

 private:
  bool is_sure(const ShardInfo& shard) const;
  const ShardInfo& owner_of(std::string_view key) const {
    return *topology_->find_shard(topology_->owner_of(key));
  }

  TopologyPtr topology_;
  std::map<ShardId, EpochList> epochs_;  // of every shard
  Epoch last_cut_;                       // of all shards
  std::map<ShardId, bool> is_sure_;
};

}  // namespace dkv
