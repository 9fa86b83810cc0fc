// The part of FailoverCluster that judges a run after its faults have ended.
#include <algorithm>

#include "messages/reserved/kinds.hpp"
#include "tests/linearizability/check.hpp"
#include "tests/sim/clients/quota_users.hpp"
#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kLastReadsBefore = 4s;
// Records expire in the end, too. What that leaves is everywhere so soon.
constexpr Duration kTellsWithin = 100ms;
constexpr Duration kMostExpiries = 5s;

/// Of a copy with acknowledged writes that its primary lacks: until an operator has chosen one.
bool is_of_contest(const std::string& alarm) {
  return alarm.find("is not in the primary's log") != std::string::npos ||
         alarm.find("comparing all replicas") != std::string::npos;
}

/// The kinds of faults that a run has injected.
struct Injected {
  bool restart = false;
  bool lost_folder = false;
  bool forced_promotion = false;
};

/// Of the warnings and errors that actors log, those that faults explain. One that reports lost folders or
/// a discarded history needs the fault that causes it.
bool is_expected(const std::string& alarm, const Injected& injected) {
  const std::pair<const char*, bool> expected[] = {
      {"the disk is full", true},  // also a checkpoint that the world cuts short
      {"taking over", true},
      {"pausing heartbeats", true},
      {"stepping down", true},
      {"in-sync set", true},
      {"the simulated disk", true},    // the world's own text
      {"repair was cancelled", true},  // a failover during verify --repair
      {"ignored a damaged message", true},
      {"ends with invalid data", true},  // also when a former primary opens its log again
      {"has lost its folder", injected.lost_folder},
      {"keepers have lost their", injected.lost_folder},
      {"forced promotion", injected.forced_promotion},
      {"discarding its history", injected.forced_promotion || injected.restart},
      {"restarting it empty", injected.restart},               // of all members of a volatile shard
      {"another replica has a longer log", injected.restart},  // before it was level
      {"recovered from the other", injected.restart},          // while a keeper writes
  };
  return std::ranges::any_of(
      expected, [&](const auto& one) { return one.second && alarm.find(one.first) != std::string::npos; });
}
}  // namespace

/// Of every shard that is led, its last event.
std::map<ShardId, Position> FailoverCluster::heads() {
  std::map<ShardId, Position> heads;
  const TopologyPtr newest = this->newest();
  for (const ShardInfo& shard : newest->shards) {
    const NodeId node = leader(shard.id);
    if (node != NodeId{}) heads[shard.id] = member(node, shard.id)->primary()->copy().last();
  }
  return heads;
}

void FailoverCluster::finish(Duration rest) {
  world_.heal();
  run_for(rest);
  owners_ = newest()->slots;
  for (const std::string& key : all_keys()) read_in_the_end(key);
  transactions_.read_all();
  run_for(kLastReadsBefore);
  run_until("all is told of what expired last", kMostExpiries,
            [this, last = heads(), since = world_.now()]() mutable {
              if (const auto now = heads(); now != last) {
                last = now;
                since = world_.now();
              }
              return world_.now() - since >= kTellsWithin;
            });
  check_final_state();
  check_slots();
  if (watchers_) judge_watchers();
  if (repeaters_) judge_repeaters();
  if (scanners_) count_scans();
  check_alarms();
  add_expiries();
  judge_history();
  transactions_.judge(heads());
  leases_.judge(heads());
  result_.trace_hash = world_.trace_hash();
}

void FailoverCluster::start_watchers(std::size_t watchers, std::uint64_t seed) {
  watchers_ = std::make_unique<Watchers>(
      world_, prefixes_, watchers, seed, [this](ShardId shard) { return is_weak(shard); },
      [this]() -> const Topology& {
        return topologies_.empty() ? world_.topology() : *topologies_.rbegin()->second;
      },
      [this](std::string what) { violated(std::move(what)); });
}

void FailoverCluster::start_repeaters(std::size_t repeaters, std::uint64_t seed, TimePoint until) {
  repeaters_ = std::make_unique<Repeaters>(
      world_, repeaters, seed, until, [this](ShardId shard) { return is_weak(shard); },
      [this](std::string what) { violated(std::move(what)); });
}

void FailoverCluster::judge_repeaters() {
  repeaters_->finish();
  result_.named_writes = repeaters_->writes();
  result_.repeated = repeaters_->repeated();
  result_.session_reads = repeaters_->session_reads();
}

void FailoverCluster::judge_watchers() {
  const TopologyPtr newest = this->newest();
  for (const ShardInfo& shard : newest->shards) {
    const NodeId node = leader(shard.id);
    if (node != NodeId{}) watchers_->finish(shard.id, member(node, shard.id)->primary()->copy().last());
  }
  for (const auto& [version, topology] : topologies_) {
    for (const ShardInfo& shard : topology->shards) {
      if (shard.gained.value == version && newest->find_shard(shard.gained_from) == nullptr &&
          !is_weak(shard.id))
        watchers_->finish_removed({shard.gained, shard.gained_from, shard.gained_upto});
    }
  }
  for (const std::string& key : all_keys()) {
    const ShardId shard = newest->owner_of(key);
    const NodeId node = leader(shard);
    if (node == NodeId{} || is_weak(shard) || !lossy_.empty()) continue;
    const auto record = member(node, shard)->primary()->copy().records().get(key);
    watchers_->finish_key(key, record->has_value() ? (*record)->version : Position{});
  }
  result_.watched = watchers_->events();
  result_.resumed = watchers_->resumed();
  result_.gaps = watchers_->gaps();
}

void FailoverCluster::check_final_state() {
  const TopologyPtr newest = this->newest();
  for (const ShardInfo& shard : newest->shards) {
    const NodeId node = leader(shard.id);
    if (node == NodeId{}) {
      violated("in the end nobody leads " + shard.name);
      continue;
    }
    PrimaryActor& primary = *member(node, shard.id)->primary();
    if (!is_weak(shard.id)) {
      if (auto problem = prefixes_.undone(shard.id, primary.copy().last()); !problem.empty())
        violated(std::move(problem));
    }
    for (const NodeInfo& other : world_.topology().nodes) {
      if (!is_member(shard, other.id)) continue;
      if (world_.is_damaged(other.id, shard.id) || world_.old_folders(other.id, shard.id).waiting > 0)
        violated("in the end " + shard.name + "'s copy on " + other.name + " is not repaired");
      const MemberActor* one = member(other.id, shard.id);
      if (one == nullptr || one->primary() != nullptr) continue;
      if (one->replica() == nullptr) {
        violated(shard.name + "'s copy on " + other.name + " has not begun in the end");
        continue;
      }
      check_replica(other.id, *one->replica(), primary, node, shard.name + "'s replica on " + other.name);
    }
  }
}

/// Every move has come to its end, and no shard has anything of slots that are not its own.
void FailoverCluster::check_slots() {
  const TopologyPtr newest = this->newest();
  if (newest->placement == 0) return;
  if (newest->slots != newest->goal) violated("in the end slots are still on their way");
  const std::map<ShardId, Position> ends = heads();
  for (const ShardInfo& shard : newest->shards) {
    const NodeId node = leader(shard.id);
    if (node == NodeId{}) continue;
    const auto read =
        member(node, shard.id)->primary()->copy().records().scan("", [&](const RecordView& record) {
          if (traits_of_key(record.key).migrates && !newest->owns(shard.id, record.key) &&
              !prefixes_.is_released(record.key))
            violated("in the end " + shard.name +
                     " has a record of a slot that is not its own: " + std::string(record.key));
          return true;
        });
    if (!read) violated(shard.name + " cannot be read: " + read.error().message);
  }
  if (std::none_of(newest->shards.begin(), newest->shards.end(),
                   [&](const ShardInfo& shard) { return is_weak(shard.id) || !ends.contains(shard.id); })) {
    if (auto problem = prefixes_.copied_too_soon(ends); !problem.empty()) violated(std::move(problem));
  }
}

void FailoverCluster::check_replica(NodeId node, ReplicaActor& replica, PrimaryActor& primary, NodeId leader,
                                    const std::string& name) {
  if (!replica.answers_reads())
    return violated(name + " does not answer reads in the end: " + say_status(node, replica));
  if (replica.head() != primary.copy().last()) {
    violated(name + " ends at " + to_string(replica.head()) + ", its primary at " +
             to_string(primary.copy().last()) + ": " + say_status(node, replica) + "; " +
             say_status(leader, primary));
  }
  for (std::size_t i = 0; i < keys_; ++i) {
    const std::string key = "key-" + std::to_string(i);
    const auto ours = replica.copy().records().get(key);
    const auto theirs = primary.copy().records().get(key);
    if (!ours || !theirs)
      return violated(name + " cannot be read: " + (ours ? theirs : ours).error().message);
    const bool same = ours->has_value() == theirs->has_value() &&
                      (!ours->has_value() || (*ours)->version == (*theirs)->version);
    if (!same) violated(std::string(name).append(" differs from its primary in ").append(key));
  }
}

std::string FailoverCluster::say_status(NodeId node, Actor& member) {
  const MemberStatus status = status_of(member, world_.now_at(node));
  return status.state + " " + status.problem + " head " + std::to_string(status.head.value) + " durable " +
         std::to_string(status.durable.value) + " commit " + std::to_string(status.commit.value) +
         " applied " + std::to_string(status.applied.value);
}

void FailoverCluster::check_alarms() {
  const auto has_restarted = [&](const NodeInfo& node) { return world_.has_restarted(node.id); };
  const Injected injected{.restart = std::ranges::any_of(world_.topology().nodes, has_restarted),
                          .lost_folder = world_.has_lost_folders(),
                          .forced_promotion = was_forced_};
  for (const std::string& alarm : world_.alarms()) {
    if (result_.damaged > 0 && alarm.find("damaged") != std::string::npos) continue;
    if (result_.damaged > 0 && alarm.find(": log: log-") != std::string::npos) continue;
    if (!is_expected(alarm, injected) && (lossy_.empty() || !is_of_contest(alarm)))
      violated("alarm: " + alarm);
  }
}

void FailoverCluster::judge_history() {
  linear::History strong;
  for (const linear::Operation& call : history_) {
    if (!is_weak(shard_of(call.key).id)) strong.push_back(call);
  }
  const linear::Judgement judgement = linear::check(strong);
  for (const linear::Problem& problem : judgement.problems)
    violated("not linearizable: " + problem.key + "\n" + problem.explanation);
}

}  // namespace dkv::sim
