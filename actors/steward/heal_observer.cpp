#include "actors/steward/heal_observer.hpp"

#include <algorithm>

#include "actors/steward/node_facts.hpp"
#include "messages/compat.hpp"
#include "topology/fills.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {
constexpr Duration kFirstAnswersWithin = 1s;
/// Three rounds of questions, so that a lost message changes nothing.
constexpr Duration kFactLifetime = 3s;
/// A snapshot repeats its request at least this often.
constexpr std::uint64_t kChunkIntervalMs = 10'000;
/// A copy that catches up more slowly than this is stuck.
constexpr std::uint64_t kMinFillBytesPerSecond = 64 << 10;
/// After so many heal_delay()s at home, earlier returns of a primary are forgotten.
constexpr int kDelaysUntilSettled = 3;
}  // namespace

void HealObserver::on_topology(TopologyPtr topology) {
  topology_ = std::move(topology);
  std::map<ShardId, Shard> before = std::exchange(shards_, {});
  for (const ShardInfo& info : topology_->shards) {
    if (!is_member(info, self_)) continue;
    Shard& shard = shards_[info.id] = std::move(before[info.id]);
    if (std::exchange(shard.change, info.change) != info.change) shard.calm = {};
    std::erase_if(shard.copies, [&](const auto& one) { return !is_member(info, one.first); });
    for (const NodeId node : members_of(info)) {
      Attendance& attendance = shard.copies[node].attendance;
      attendance.is_missing = !has_current_copy(info, node);
      if (attendance.is_missing) attendance.well = {};
    }
  }
  std::map<NodeId, Attendance> keepers = std::exchange(keepers_, {});
  for (const Keeper& keeper : topology_->keepers) {
    if (is_keeper(*topology_, self_)) keepers_[keeper.node] = keepers[keeper.node];
  }
}

void HealObserver::on_node(NodeId node, const peer::NodeState& state, TimePoint now) {
  if (state.process == process_) answers_[node] = {state, now};
}

void HealObserver::on_member(const MemberStatus& status, TimePoint now) {
  const auto found = shards_.find(status.shard);
  if (found == shards_.end() || !status.primary || !status.leased) return;
  Shard& shard = found->second;
  shard.serves_until = now + kFactLifetime;
  shard.bytes = status.usage.live_bytes + status.usage.log_bytes;
  shard.is_damaged = !status.damage.empty();
  for (const ReplicaStatus& replica : status.replicas) {
    const NodeInfo* node = topology_->find_node(replica.node);
    if (node == nullptr || !shard.copies.contains(node->id)) continue;
    Copy& copy = shard.copies.at(node->id);
    // A snapshot acknowledges nothing. The lag of a paced copy may grow until it has fetched the old events.
    const bool fills = std::exchange(copy.durable, replica.durable) < replica.durable &&
                       fill_rate(*topology_, *topology_->find_shard(status.shard), node->id).has_value();
    if (replica.in_sync || !replica.heard || replica.silent_ms > kChunkIntervalMs) {
      copy.least_lag = UINT64_MAX;
    } else if (replica.durable == Seq{} || replica.lag_events < copy.least_lag || fills) {
      copy.least_lag = replica.lag_events;
      copy.advances_until = now + kFactLifetime;
    }
  }
}

void HealObserver::on_keepers(const std::vector<KeeperStatus>& keepers) {
  for (const KeeperStatus& keeper : keepers) {
    const NodeInfo* node = topology_->find_node(keeper.node);
    if (node != nullptr && keepers_.contains(node->id)) keepers_[node->id].is_missing = !keeper.reached;
  }
}

void HealObserver::restart_counts() {
  shards_.clear();
  keepers_.clear();
  surveys_since_.reset();
  if (topology_) on_topology(topology_);
}

bool HealObserver::needs_care(const ShardInfo& shard) const {
  const auto is_full = [](const auto& copy) { return copy.second.attendance.is_full; };
  return !has_all_copies(shard) || !shard.stand_ins.empty() ||
         (!shard.replicas.empty() && std::ranges::any_of(shards_.at(shard.id).copies, is_full)) ||
         (shard.primary == self_ && (shard.home != NodeId{} || is_drained(*topology_, self_)));
}

void HealObserver::tick(Duration elapsed, TimePoint now, Effects& out) {
  bool is_amiss = !keepers_.empty() && !topology_->leaving.empty();
  for (auto& [id, shard] : shards_) {
    const ShardInfo& info = *topology_->find_shard(id);
    count_copies(info, shard, elapsed, now);
    if (!needs_care(info)) continue;
    is_amiss = true;
    if (info.primary == self_) out.send({self_, Role::member, id}, StatusQuery{});
  }
  for (auto& [node, attendance] : keepers_) {
    count(attendance, elapsed);
    is_amiss = is_amiss || attendance.is_missing;
  }
  if (keepers_.size() > 1) out.send({self_, Role::registrar, {}}, StatusQuery{});
  if (!is_amiss) {
    answers_.clear();
    failed_stand_ins_.clear();
    return surveys_since_.reset();
  }
  if (!surveys_since_) surveys_since_ = now;
  for (const NodeInfo& node : topology_->nodes)
    out.send({node.id, Role::keeper, {}},
             peer::NodeQuery{process_, compat::kAsksForHealth | compat::kAsksForSizes});
}

/// A replica counts too, so that a failover does not restart the wait. It sees only whether a node answers.
void HealObserver::count_copies(const ShardInfo& info, Shard& shard, Duration elapsed, TimePoint now) const {
  const Duration delay = heal_delay(*topology_);
  shard.calm += elapsed;
  if (info.home == NodeId{} && shard.calm >= kDelaysUntilSettled * delay) shard.returns = 0;
  const Duration fill_time = delay + std::chrono::seconds(shard.bytes / kMinFillBytesPerSecond);
  for (auto& [node, copy] : shard.copies) {
    Attendance& attendance = copy.attendance;
    attendance.is_full = info.store != StoreKind::memory && verdicts_->is_full(node, now);
    const auto known = facts_of(node, now);
    const bool is_healthy = known && known->fitness < Fitness::sick && !known->is_full;
    if (is_healthy && is_fill_paused(*topology_, info, node)) continue;
    attendance.is_catching_up =
        attendance.is_missing && is_healthy && now < copy.advances_until && copy.excused < fill_time;
    if (!attendance.is_missing) copy.excused = {};
    if (attendance.is_catching_up) {
      copy.excused += elapsed;
    } else if (!attendance.is_missing || (surveys_since_ && (!is_healthy || now < shard.serves_until))) {
      count(attendance, elapsed);
    }
    if (known && !is_healthy) attendance.well = {};
  }
}

void HealObserver::count(Attendance& attendance, Duration elapsed) const {
  const Duration delay = heal_delay(*topology_);
  if (attendance.is_missing || attendance.is_full) {
    attendance.missing += rules_.heal_waits ? elapsed : delay;
    attendance.well = {};
    return;
  }
  attendance.well += rules_.heal_stays ? elapsed : delay;
  if (attendance.well >= delay || !rules_.heal_adds_up) attendance.missing = {};  // H2
}

std::optional<NodeFacts> HealObserver::facts_of(NodeId node, TimePoint now) const {
  const auto answer = answers_.find(node);
  if (answer == answers_.end() || now >= answer->second.at + kFactLifetime) return std::nullopt;
  const peer::NodeState& state = answer->second.state;
  NodeFacts known = rules_.heal_fits ? node_facts(node, state, *verdicts_, now) : NodeFacts{state.keeper};
  if (!rules_.heal_yields) known.copy_bytes.clear();
  if (failed_stand_ins_.contains(node)) known.failed_stand_ins = failed_stand_ins_.at(node);
  return known;
}

bool HealObserver::has_survey(TimePoint now) const {
  return surveys_since_ &&
         (now >= *surveys_since_ + kFirstAnswersWithin || answers_.size() == topology_->nodes.size());
}

std::optional<HealFacts> HealObserver::facts(TimePoint now) const {
  if (!has_survey(now)) return std::nullopt;
  HealFacts all{.self = self_, .keepers = keepers_};
  for (const NodeInfo& node : topology_->nodes) {
    if (auto known = facts_of(node.id, now)) all.nodes[node.id] = std::move(*known);
  }
  all.keeps_copies = rules_.heal_keeps;
  if (rules_.heal_holds) all.silent_nodes = count_silent_nodes(*topology_, all.nodes);
  for (const auto& [id, shard] : shards_) {
    if (topology_->find_shard(id)->primary != self_ || now >= shard.serves_until) continue;
    ShardFacts& led = all.shards[id] = {{}, shard.is_damaged, shard.calm, shard.returns};
    for (const auto& [node, copy] : shard.copies) led.copies[node] = copy.attendance;
  }
  return all;
}

}  // namespace dkv
