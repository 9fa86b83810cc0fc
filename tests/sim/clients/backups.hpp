// The backup command in a simulated cluster. Each restore point is replayed at once. It must equal the
// shards' logs at its marks once their decided transactions are complete, and hold every write that was
// acknowledged before the cut or before one of its writes began.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gateway/recovery/backup/copier.hpp"
#include "messages/admin/backup.hpp"
#include "tests/sim/runs/failover_cluster.hpp"
#include "tests/sim/world/backup_store.hpp"

namespace dkv::sim {

class Backups {
 public:
  /// Must not be destroyed during a round.
  explicit Backups(FailoverCluster& cluster);

  /// Takes cuts until then. Sometimes it renews its bases, or is killed and started again later.
  void follow(std::uint64_t seed, TimePoint until);

  // For scenarios.

  /// Runs the cluster for one round towards a restore point.
  void step();
  void take_point();
  /// The next run starts with the newest topology, and from the last restore point.
  void restart();
  /// Likewise, from the last restore point of another cluster's backup.
  void continue_folder_of(const Backups& other);
  /// Whether the last restore point has the key.
  bool has_restored(const std::string& key) const { return image_.contains(key); }
  /// Called before a query is sent. Returns how long that takes to arrive.
  std::function<Duration(ShardId, const backup::Query&)> delay_of;
  /// Nodes run the cuts. follow() draws it for each round.
  bool nodes_can_cut = false;
  /// Added to each call, and to each answer.
  Duration distance{};
  /// Acknowledged writes that are not in the cluster's history.
  linear::History other_writes;

 private:
  struct Restored {
    Position version;
    std::string value;
    std::string content_type;
  };
  using Image = std::map<std::string, Restored>;

  void request_cut();
  void run_round(const std::function<void(Duration pause)>& then);
  void send(const rpc::Maintenance& call, const std::function<void(Result<std::string>)>& done);
  Duration end_round(std::vector<Result<std::string>> answers);
  void keep_following(TimePoint until);
  void judge(const backup::RestorePoint& point);
  PrefixCheck::Records logged_at(const backup::RestorePoint& point);
  void compare_with_logs(const PrefixCheck::Records& logged, const Image& image);
  void check_order(const Image& image, const Topology& topology);

  FailoverCluster& cluster_;
  backup::Rules rules_;
  Random random_{1};
  TopologyPtr topology_;
  MemoryChains chains_;
  MemoryChains durable_;  // as of the last restore point
  std::vector<backup::ChainEnd> durable_ends_;
  std::unique_ptr<backup::Copier> copier_;
  std::optional<TimePoint> requested_at_;  // of the cut that is wanted
  Image image_;                            // of the last restore point
};

}  // namespace dkv::sim
