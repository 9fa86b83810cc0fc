// What the nodes of a cluster say of themselves, put beside the topology: `status`, `failover` and `promote`
// look at a cluster through this.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "gateway/client/client.hpp"
#include "topology/identity.hpp"

namespace dkv {

struct ClusterView;

/// A client that can also ask a node which may belong to another cluster.
class Observer : public Client {
 public:
  explicit Observer(const ClientOptions& options) : Client(options), options_(options) {}

  /// The whole topology of whichever cluster answers at this rpc endpoint.
  Result<Topology> any_topology_of(const std::string& endpoint) const;
  /// The identity of that cluster. Errors: as any_topology_of().
  Result<ClusterIdentity> identity_at(const std::string& endpoint) const;
  /// Whether the node answers on a new connection.
  bool answers_anew(const std::string& endpoint) const;
  /// The nodes, with the addresses at which this client reaches them.
  std::vector<NodeInfo> nodes_of(const Topology& topology) const;
  /// From now on, look_at_cluster() also looks for silent nodes at the seeds, and at their addresses for
  /// other nodes. Only for callers that send nothing else to the nodes of the view.
  void allow_detours() { allows_detours_ = true; }
  /// Replaces the endpoint and the status of each silent node that answers elsewhere.
  void try_detours(const std::vector<NodeInfo>& nodes, std::vector<std::string>& endpoints,
                   std::vector<Result<NodeStatus>>& statuses) const;
  /// The rpc endpoints of the nodes that have answered, in the order of the view.
  std::vector<std::string> answering_endpoints(const ClusterView& view) const;

 private:
  /// A client that knows its cluster would not return a foreign topology.
  Client client_of(const std::string& endpoint) const;

  ClientOptions options_;
  bool allows_detours_ = false;
};

/// A node of the topology and what it answered.
struct Answer {
  const NodeInfo* node;
  Result<NodeStatus> status;
  std::string detour{};  // where it answered, if not at its rpc address
  bool holds_connections = false;  // although it is silent; only probe_silent_nodes() sets it
  bool is_split = false;           // it answers for another cluster: see measures/split.hpp
};

/// `joining`: the primary waits for the replica, which is not registered as in sync yet.
enum class SyncState { in_sync, joining, behind };

struct ClusterView {
  TopologyPtr topology;         // the newest that any of them knows, and all of it
  std::vector<Answer> answers;  // one for each of its nodes, in their order

  /// nullptr where it does not answer, or has no such copy.
  const MemberStatus* member(NodeId node, ShardId shard) const;
  bool answers_at(NodeId node) const;
  /// By whom the shard is served; nullptr: by nobody.
  const NodeInfo* server_of(ShardId shard) const;
  /// It is served, its primary's disk is not full, and enough copies are in sync.
  bool takes_writes(ShardId shard) const;
  std::size_t slots_of(ShardId shard) const;
  std::vector<std::string> silent_nodes() const;
  /// The nodes that answer and are neither drained nor being removed, and so may get a copy or a primary.
  std::vector<NodeId> willing_nodes() const;
  /// The keepers that no node reaches.
  std::vector<std::string> missing_keepers() const;
  /// Of the keepers that the topology names a majority is reached, by some node.
  bool has_register_majority() const;
  /// The number of responding nodes that reach this keeper.
  std::size_t reached_by(const std::string& keeper) const;
  /// According to the primary or, if that is unreachable, the topology.
  SyncState sync_state(const ShardInfo& shard, NodeId node) const;
  const std::string& name_of(NodeId node) const { return topology->find_node(node)->name; }
};

/// "a", "a and b", "a, b and c".
std::string list(const std::vector<std::string>& names);

/// "shard a", "shards a and b".
std::string list_shards(const std::vector<std::string>& names);

/// As list(), but a long one ends in "and 52 more".
std::string list_briefly(std::vector<std::string> names);

/// As list_shards(), with list_briefly().
std::string name_shards(const std::vector<std::string>& names);

/// "primary of shard delhi and replica of shard mumbai"; empty for a node without a shard.
std::string duties_of(const Topology& topology, NodeId node);

/// A copy that does not lead by itself any more (MemberActor::explain_wait()).
bool waits_for_operator(const MemberStatus& copy);

/// Whether the copy has found damage in its files.
bool is_damaged(const MemberStatus& copy);

/// "pune, replica of shard delhi".
std::string describe_copy(const std::string& node, const MemberStatus& copy);

/// Whether this is a primary with a full disk, which serves only reads and deletes.
bool is_read_only(const MemberStatus& member);

/// How many events a replica is behind. If it is not ready, those that it has not written count too.
std::uint64_t lag_of(const MemberStatus& member);

/// If no node has answered and one has refused the caller, returns that error: forbidden or unauthenticated.
Result<void> check_admitted(const std::vector<Result<NodeStatus>>& statuses);

enum class StatusDetail : std::uint8_t { basic, usage };

/// Asks every node, all at once. After a wait for a silent node, it asks the others again. Errors: unavailable
/// when none tells a topology; those of check_admitted().
Result<ClusterView> look_at_cluster(Observer& client, StatusDetail detail = StatusDetail::basic);

}  // namespace dkv
