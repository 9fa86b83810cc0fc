#include "gateway/cli/backup/backup_link.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "gateway/cli/global_options.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "messages/admin/backup.hpp"
#include "messages/try.hpp"
#include "topology/access/first_token.hpp"
#include "topology/lineage.hpp"

namespace dkv::cli {

namespace {

// A primary keeps its log for 10 seconds after each request. One failed round and one refresh fit into that.
// A round lasts longer while its answer is arriving.
constexpr std::chrono::seconds kBackupRoundDeadline{3};
constexpr std::chrono::seconds kBackupScoutDeadline{1};
constexpr std::chrono::milliseconds kUsageSampleInterval{300};
constexpr std::uint64_t kBusyOperationsPerSecond = 2000;

std::uint64_t operations_per_second(const NodeUsage& before, const NodeUsage& after) {
  const std::uint64_t earlier = before.reads + before.writes;
  const std::uint64_t later = after.reads + after.writes;
  if (after.uptime_ms <= before.uptime_ms || later < earlier) return 0;  // the node has restarted
  return (later - earlier) * 1000 / (after.uptime_ms - before.uptime_ms);
}

/// Of whichever cluster answers there, so it takes a new client. A secure connection from another region
/// needs longer than the scout's deadline.
Result<Topology> fetch_any_topology(ClientOptions options, const std::string& endpoint) {
  options.seeds = {endpoint};
  return Client(std::move(options)).whole_topology_of(endpoint);
}

std::optional<std::uint64_t> site_at_seeds(const ClientOptions& options) {
  const auto topology = Client(options).topology();
  return topology ? std::optional((*topology)->site) : std::nullopt;
}

}  // namespace

BackupLink::BackupLink(const ClientOptions& options)
    : options_(with_deadline(options, kBackupRoundDeadline)),
      client_(options_),
      scout_(with_deadline(options, kBackupScoutDeadline)) {}

Result<void> BackupLink::refresh(bool must_confirm) {
  const auto known = topology_ ? topology_ : client_.topology();
  if (!known) return known.error();
  std::vector<std::string> endpoints;
  for (const NodeInfo& node : (*known)->nodes) endpoints.push_back(node.rpc);
  const auto statuses = scout_.status(endpoints);
  if (auto admitted = check_admitted(statuses); !admitted) {
    return admitted.error().code == Errc::forbidden ? Error{Errc::forbidden, "a backup needs the role admin"}
                                                    : admitted.error();
  }
  std::multimap<std::uint64_t, std::size_t, std::greater<>> newest_first;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    if (statuses[i]) newest_first.emplace(statuses[i]->topology_version, i);
  }
  Error failure{Errc::unavailable, "no node of the cluster answers"};
  TopologyPtr other_site;
  for (const auto& [version, node] : newest_first) {
    const std::string& endpoint = endpoints[node];
    const NodeStatus& status = *statuses[node];
    // An isolated node may only be behind.
    const bool has_news = !topology_ || version > topology_->version ||
                          (!status.isolated && status.topology_change != topology_->change);
    if (!has_news && !must_confirm) return {};
    auto whole = fetch_any_topology(options_, endpoint);
    if (!whole) {
      failure = whole.error();
    } else if (membership_of(lineage_of(*whole), lineage_of(**known)) != Membership::confirmed) {
      seems_replaced_ = true;
      if (is_other_site(lineage_of(*whole), lineage_of(**known)))
        other_site = std::make_shared<const Topology>(std::move(*whole));
      failure = {Errc::unavailable,
                 "the node at " + endpoint + " is starting, or belongs to another cluster"};
    } else {
      seems_replaced_ = false;
      if (has_news || whole->version > topology_->version)
        topology_ = std::make_shared<const Topology>(std::move(*whole));
      return {};
    }
  }
  // No node of its own site has answered, so the seeds decide.
  if (other_site && site_at_seeds(options_) == other_site->site) {
    seems_replaced_ = false;
    topology_ = std::move(other_site);
    return {};
  }
  return failure;
}

bool BackupLink::is_being_restored() { return client_.get(kRestoreMarkerKey).has_value(); }

Result<std::string> BackupLink::read_first_token() {
  const NodeInfo* node = topology_->find_node(topology_->shards.front().primary);
  DKV_TRY(const auto text, client_.control(node->rpc, first_token_query()));
  return from_hex(text);
}

std::vector<Result<std::string>> BackupLink::ask_primaries(std::vector<rpc::Maintenance> calls) {
  std::vector<MaintenanceCall> addressed;
  addressed.reserve(calls.size());
  for (rpc::Maintenance& call : calls) {
    const NodeInfo* primary = topology_->find_node(topology_->find_shard(call.shard)->primary);
    addressed.push_back({primary->rpc, std::move(call)});
  }
  return client_.maintain(std::move(addressed));
}

std::vector<backup::ShardCut> BackupLink::read_clocks() {
  std::vector<rpc::Maintenance> calls;
  calls.reserve(topology_->shards.size());
  for (const ShardInfo& shard : topology_->shards)
    calls.push_back({shard.id, rpc::Service::backup, backup::encode(backup::Query{0, backup::MarkQuery{}})});
  const auto answers = ask_primaries(std::move(calls));
  std::vector<backup::ShardCut> clocks;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const auto marked = answers[i] ? backup::decode_marked(*answers[i]) : answers[i].error();
    if (marked) clocks.push_back({topology_->shards[i].id, {}, marked->mark, marked->clock_ms});
  }
  return clocks;
}

void BackupLink::sample_usage() {
  if (std::chrono::steady_clock::now() < next_sample_) return;
  std::vector<std::string> endpoints;
  for (const ShardInfo& shard : topology_->shards)
    endpoints.push_back(topology_->find_node(shard.primary)->rpc);
  std::sort(endpoints.begin(), endpoints.end());
  endpoints.erase(std::unique(endpoints.begin(), endpoints.end()), endpoints.end());
  const auto start = std::chrono::steady_clock::now();
  const auto statuses = scout_.status_with_usage(endpoints);
  std::uint64_t rate = 0;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    const std::optional<NodeUsage> usage = statuses[i] ? statuses[i]->usage : std::nullopt;
    if (!usage) continue;
    rate += operations_per_second(usage_.try_emplace(endpoints[i], *usage).first->second, *usage);
    usage_[endpoints[i]] = *usage;
    for (const MemberStatus& member : statuses[i]->members) {
      if (member.primary) keys_[member.shard] = member.usage.keys;
    }
  }
  is_busy_ = rate >= kBusyOperationsPerSecond;
  // Slow answers make the samples rarer, so that they never take much of the time.
  const auto end = std::chrono::steady_clock::now();
  next_sample_ = end + kUsageSampleInterval + 10 * (end - start);
}

std::uint64_t BackupLink::estimated_keys() const {
  std::uint64_t total = 0;
  for (const auto& [shard, keys] : keys_) total += keys;
  return total;
}

}  // namespace dkv::cli
