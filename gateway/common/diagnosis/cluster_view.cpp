#include "gateway/common/diagnosis/cluster_view.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gateway/common/diagnosis/measures/split.hpp"
#include "messages/compat.hpp"
#include "topology/inner.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// Replaces the status of each node that belongs to another cluster with the error in_use.
void reject_foreign_nodes(const Observer& observer, const Topology& known,
                          const std::vector<std::string>& endpoints,
                          std::vector<Result<NodeStatus>>& statuses) {
  const auto has_known_topology = [&](const Result<NodeStatus>& status) {
    return status && known.change != 0 && status->topology_change == known.change;
  };
  const auto own_identity = [&] {
    const auto member = std::find_if(statuses.begin(), statuses.end(), has_known_topology);
    if (member != statuses.end()) {
      if (auto identity =
              observer.identity_at(endpoints[static_cast<std::size_t>(member - statuses.begin())]))
        return std::move(*identity);
    }
    return ClusterIdentity{{}, lineage_of(known)};
  };
  std::optional<ClusterIdentity> own;
  for (std::size_t i = 0; i < statuses.size(); ++i) {
    if (!statuses[i] || has_known_topology(statuses[i])) continue;
    if (!own) own = own_identity();
    const auto other = observer.identity_at(endpoints[i]);
    if (other && membership_of(*other, *own) == Membership::foreign)
      statuses[i] = Error{Errc::in_use, "a node of another cluster answers at " + endpoints[i]};
  }
}

/// Who told the client its topology may have been behind, and clients are not told all of it.
TopologyPtr newest_of(Client& client, const TopologyPtr& known, const std::vector<std::string>& endpoints,
                      const std::vector<Result<NodeStatus>>& statuses) {
  std::uint64_t version = known->version;
  const std::string* teller = nullptr;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    if (!statuses[i] || statuses[i]->topology_version < version) continue;
    if (teller != nullptr && statuses[i]->topology_version == version) continue;
    version = statuses[i]->topology_version;
    teller = &endpoints[i];
  }
  if (teller == nullptr) return known;
  if (auto whole = client.whole_topology_of(*teller))
    return std::make_shared<const Topology>(std::move(*whole));
  // The user may lack the role that the whole topology needs.
  const auto told = client.topology_of(*teller);
  return told ? *told : known;
}

std::vector<Result<NodeStatus>> ask_in_detail(Observer& client, const std::vector<std::string>& endpoints,
                                              StatusDetail detail) {
  return detail == StatusDetail::usage ? client.status_with_usage(endpoints)
                                       : client.status_with_disk(endpoints);
}

/// The answers that came before the wait for a silent node are out of date, and their nodes may have died since.
void refresh_answers(Observer& client, const std::vector<std::string>& endpoints, StatusDetail detail,
                     std::vector<Result<NodeStatus>>& statuses) {
  for (std::size_t asked = statuses.size();;) {
    std::vector<std::string> answering;
    for (std::size_t i = 0; i < statuses.size(); ++i) {
      if (statuses[i]) answering.push_back(endpoints[i]);
    }
    if (std::exchange(asked, answering.size()) == answering.size()) return;
    auto fresh = ask_in_detail(client, answering, detail);
    auto next = fresh.begin();
    for (Result<NodeStatus>& status : statuses) {
      if (status) status = std::move(*next++);
    }
  }
}

/// Asks all nodes but those in `silent`, whose timeout has been waited for already. Adds to `silent`, which
/// is keyed by rpc address. `endpoints` gets the address at which each node was asked last.
std::vector<Result<NodeStatus>> ask_for_statuses(Observer& client, const std::vector<NodeInfo>& nodes,
                                                 StatusDetail detail, std::map<std::string, Error>& silent,
                                                 std::vector<std::string>& endpoints) {
  std::vector<NodeInfo> asked = nodes;
  std::erase_if(asked, [&](const NodeInfo& node) { return silent.contains(node.rpc); });
  endpoints.resize(asked.size());
  std::ranges::transform(asked, endpoints.begin(), &NodeInfo::rpc);
  auto statuses = ask_in_detail(client, endpoints, detail);
  client.try_detours(asked, endpoints, statuses);
  refresh_answers(client, endpoints, detail, statuses);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!silent.contains(nodes[i].rpc)) continue;
    endpoints.insert(endpoints.begin() + static_cast<std::ptrdiff_t>(i), nodes[i].rpc);
    statuses.emplace(statuses.begin() + static_cast<std::ptrdiff_t>(i), silent.at(nodes[i].rpc));
  }
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!statuses[i]) silent.emplace(nodes[i].rpc, statuses[i].error());
  }
  return statuses;
}

}  // namespace

Client Observer::client_of(const std::string& endpoint) const {
  ClientOptions options = options_;
  options.seeds = {endpoint};
  options.deadline = std::chrono::seconds(1);
  return Client(std::move(options));
}

Result<Topology> Observer::any_topology_of(const std::string& endpoint) const {
  return client_of(endpoint).whole_topology_of(endpoint);
}

Result<ClusterIdentity> Observer::identity_at(const std::string& endpoint) const {
  const auto reported = client_of(endpoint).reported_topology_of(endpoint);
  if (!reported) return reported.error();
  return reported->identity();
}

bool Observer::answers_anew(const std::string& endpoint) const {
  return Client(options_).status(endpoint).has_value();
}

std::vector<NodeInfo> Observer::nodes_of(const Topology& topology) const {
  std::vector<NodeInfo> nodes = topology.nodes;
  if (options_.is_among_nodes) std::transform(nodes.begin(), nodes.end(), nodes.begin(), inner_addresses);
  return nodes;
}

void Observer::try_detours(const std::vector<NodeInfo>& nodes, std::vector<std::string>& endpoints,
                           std::vector<Result<NodeStatus>>& statuses) const {
  if (!allows_detours_) return;
  std::set<std::string> candidates;
  std::map<std::string, std::size_t> silent;  // indexes by name
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (statuses[i] || statuses[i].error().code != Errc::unavailable) continue;
    silent[nodes[i].name] = i;
    candidates.insert(inner_addresses(nodes[i]).rpc);
  }
  candidates.insert(options_.seeds.begin(), options_.seeds.end());
  for (const std::string& asked : endpoints) candidates.erase(asked);
  if (silent.empty() || candidates.empty()) return;
  const std::vector<std::string> others(candidates.begin(), candidates.end());
  auto answers = client_of(others.front()).status_with_usage(others);
  for (std::size_t i = 0; i < others.size(); ++i) {
    const auto found = answers[i] ? silent.find(answers[i]->node) : silent.end();
    if (found == silent.end()) continue;
    endpoints[found->second] = others[i];
    statuses[found->second] = std::move(answers[i]);
  }
}

std::vector<std::string> Observer::answering_endpoints(const ClusterView& view) const {
  const std::vector<NodeInfo> addresses = nodes_of(*view.topology);
  std::vector<std::string> endpoints;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    const auto& answer = view.answers[i];
    if (answer.status) endpoints.push_back(answer.detour.empty() ? addresses[i].rpc : answer.detour);
  }
  return endpoints;
}

std::string list(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return text;
}

std::string list_shards(const std::vector<std::string>& names) {
  return (names.size() == 1 ? "shard " : "shards ") + list(names);
}

std::string list_briefly(std::vector<std::string> names) {
  constexpr std::size_t kAlwaysListed = 4;
  constexpr std::size_t kMostListed = 6;
  constexpr std::size_t kMostListedBytes = 48;
  if (names.size() <= kAlwaysListed) return list(names);
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < std::min(names.size(), kMostListed) && bytes < kMostListedBytes; ++count)
    bytes += names[count].size();
  if (const std::size_t rest = names.size() - count; rest > 1) {
    names.resize(count);
    names.push_back(std::to_string(rest) + " more");
  }
  return list(names);
}

std::string name_shards(const std::vector<std::string>& names) {
  return (names.size() == 1 ? "shard " : "shards ") + list_briefly(names);
}

std::string duties_of(const Topology& topology, NodeId node) {
  std::map<std::string, std::vector<std::string>> shards;  // by role
  for (const ShardInfo& shard : topology.shards) {
    if (is_member(shard, node)) shards[shard.primary == node ? "primary" : "replica"].push_back(shard.name);
  }
  std::string duties;
  for (const auto& [role, names] : shards)
    duties += (duties.empty() ? "" : " and ") + role + " of " + name_shards(names);
  return duties;
}

bool waits_for_operator(const MemberStatus& copy) {
  return compat::state_of(copy) == compat::State::contradicted ||
         compat::state_of(copy) == compat::State::empty || compat::state_of(copy) == compat::State::replaced;
}

bool is_damaged(const MemberStatus& copy) {
  return !copy.damage.empty() || compat::state_of(copy) == compat::State::damaged;
}

std::string describe_copy(const std::string& node, const MemberStatus& copy) {
  return node + ", " + (copy.primary ? "primary" : "replica") + " of shard " + copy.shard_name;
}

bool is_read_only(const MemberStatus& member) { return compat::state_of(member) == compat::State::read_only; }

std::uint64_t lag_of(const MemberStatus& member) {
  if (member.ready) return compat::replication_lag(member);
  return compat::replication_lag(member) + member.head.value - std::min(member.head, member.durable).value;
}

const MemberStatus* ClusterView::member(NodeId node, ShardId shard) const {
  for (const Answer& answer : answers) {
    if (answer.node->id != node || !answer.status) continue;
    for (const MemberStatus& member : answer.status->members) {
      if (member.shard == shard) return &member;
    }
  }
  return nullptr;
}

bool ClusterView::answers_at(NodeId node) const {
  return std::any_of(answers.begin(), answers.end(),
                     [&](const Answer& answer) { return answer.node->id == node && answer.status; });
}

const NodeInfo* ClusterView::server_of(ShardId shard) const {
  for (const Answer& answer : answers) {
    const MemberStatus* here = member(answer.node->id, shard);
    if (here != nullptr && here->primary && (here->ready || is_read_only(*here))) return answer.node;
  }
  return nullptr;
}

bool ClusterView::takes_writes(ShardId shard) const {
  const NodeInfo* server = server_of(shard);
  if (server == nullptr) return false;
  const MemberStatus& primary = *member(server->id, shard);
  return primary.ready && !is_read_only(primary) && !compat::lacks_copies(primary);
}

std::size_t ClusterView::slots_of(ShardId shard) const {
  const SlotMap& slots = topology->slots;
  return static_cast<std::size_t>(std::count(slots.begin(), slots.end(), shard));
}

std::vector<std::string> ClusterView::silent_nodes() const {
  std::vector<std::string> names;
  for (const Answer& answer : answers) {
    if (!answer.status) names.push_back(answer.node->name);
  }
  return names;
}

std::vector<NodeId> ClusterView::willing_nodes() const {
  std::vector<NodeId> nodes;
  for (const Answer& answer : answers) {
    const NodeId id = answer.node->id;
    if (answer.status && !contains(topology->leaving, id) && !contains(topology->drained, id))
      nodes.push_back(id);
  }
  return nodes;
}

std::vector<std::string> ClusterView::missing_keepers() const {
  std::vector<std::string> names;
  for (const Keeper& keeper : topology->keepers) {
    if (reached_by(name_of(keeper.node)) == 0) names.push_back(name_of(keeper.node));
  }
  return names;
}

bool ClusterView::has_register_majority() const {
  const auto& keepers = topology->keepers;
  // Each keeper may reach only itself.
  const bool one_reaches_enough = std::any_of(answers.begin(), answers.end(), [](const Answer& answer) {
    return answer.status && !answer.status->isolated;
  });
  return one_reaches_enough && keepers.size() - missing_keepers().size() > keepers.size() / 2;
}

std::size_t ClusterView::reached_by(const std::string& keeper) const {
  std::size_t count = 0;
  for (const Answer& answer : answers) {
    if (!answer.status) continue;
    for (const KeeperStatus& seen : answer.status->keepers)
      count += seen.node == keeper && seen.reached ? 1 : 0;
  }
  return count;
}

SyncState ClusterView::sync_state(const ShardInfo& shard, NodeId node) const {
  const MemberStatus* primary = member(shard.primary, shard.id);
  if (primary != nullptr && primary->primary) {
    for (const ReplicaStatus& replica : primary->replicas) {
      if (replica.node != name_of(node)) continue;
      if (replica.in_sync) return SyncState::in_sync;
      return replica.counted ? SyncState::joining : SyncState::behind;
    }
  }
  return contains(shard.in_sync, node) ? SyncState::in_sync : SyncState::behind;
}

Result<void> check_admitted(const std::vector<Result<NodeStatus>>& statuses) {
  Result<void> admitted;
  for (const auto& status : statuses) {
    if (status) return {};
    if (status.error().code == Errc::forbidden) return status.error();
    if (status.error().code == Errc::unauthenticated) admitted = status.error();
  }
  return admitted;
}

Result<ClusterView> look_at_cluster(Observer& client, StatusDetail detail) {
  auto known = client.topology();
  if (!known) return known.error();
  std::map<std::string, Error> silent;
  while (true) {
    std::vector<std::string> endpoints;
    const std::vector<NodeInfo> nodes = client.nodes_of(**known);
    auto statuses = ask_for_statuses(client, nodes, detail, silent, endpoints);
    if (const auto admitted = check_admitted(statuses); !admitted) return admitted.error();
    reject_foreign_nodes(client, **known, endpoints, statuses);
    TopologyPtr newest = newest_of(client, *known, endpoints, statuses);
    const bool are_its_nodes = client.nodes_of(*newest) == nodes;
    known = std::move(newest);
    if (!are_its_nodes) continue;  // a command has changed them: who is new is to be asked, too
    ClusterView view{*known, {}};
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
      view.answers.push_back({&view.topology->nodes[i], std::move(statuses[i]),
                              endpoints[i] == nodes[i].rpc ? "" : endpoints[i]});
      Answer& answer = view.answers.back();
      if (answer.status) continue;
      // At an older format, a node that refuses the request may be serving. The view would show an outage.
      if (answer.status.error().code == Errc::bad_request && !view.topology->format_9) return answer.status.error();
      if (answer.status.error().code != Errc::in_use) continue;
      const auto other = client.any_topology_of(endpoints[i]);
      answer.is_split = other && is_split_at(answer.node->name, *view.topology, *other);
    }
    return view;
  }
}

}  // namespace dkv
