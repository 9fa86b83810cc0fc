#include "gateway/server/coordinator/shard_outages.hpp"

#include <set>

namespace dkv {

namespace {

/// As long as a request waits, so that a shard that is only slow answers it.
constexpr std::chrono::seconds kOutageProbeTime{5};
/// A shard may have recovered while nobody asked. So requests wait this long for a new probe.
constexpr std::chrono::milliseconds kOutageProbeGrace{100};
/// This finds a shard with a single slot, except once in nine million times.
constexpr std::size_t kMaxProbeKeyTries = 16 * kSlotCount;

bool shows_outage(Errc code) { return code == Errc::unavailable || code == Errc::unknown_outcome; }

std::optional<std::string> probe_key_in(ShardId shard, const Topology& topology) {
  for (std::size_t number = 0; number < kMaxProbeKeyTries; ++number) {
    std::string key = ".distrikv-probe-" + std::to_string(number);
    if (topology.owner_of(key) == shard) return key;
  }
  return std::nullopt;
}

/// It changes nothing: the delete requires a version that no record has.
rpc::Request probe_request(ShardOutages::Use use, std::string key) {
  const auto owner = std::make_shared<std::string>(std::move(key));
  Operation operation{OpCode::get, *owner, {}};
  if (use == ShardOutages::Use::write || use == ShardOutages::Use::local_write) {
    operation.code = OpCode::remove;
    operation.condition = {Condition::Kind::version, Position{Epoch{1}, Seq{INT64_MAX}}};
  }
  rpc::Request request;
  request.read = use == ShardOutages::Use::replica_read ? ReadMode::replica : ReadMode::linearizable;
  request.ack = use == ShardOutages::Use::local_write ? AckMode::local : AckMode::committed;
  request.operations = {operation};
  request.owner = owner;
  return request;
}

}  // namespace

void ShardOutages::learn(const Topology& topology) {
  auto copy = std::make_shared<const Topology>(topology);
  const std::lock_guard lock(mutex_);
  std::erase_if(outages_, [&](const auto& outage) {
    const ShardInfo* shard = topology.find_shard(outage.first.first);
    return shard == nullptr || shard->epoch != topology_->find_shard(shard->id)->epoch;
  });
  topology_ = std::move(copy);
}

TopologyPtr ShardOutages::topology() const {
  const std::lock_guard lock(mutex_);
  return topology_;
}

std::uint64_t ShardOutages::topology_version() const {
  const TopologyPtr known = topology();
  return known ? known->version : 0;
}

void ShardOutages::note(ShardId shard, Use use, const std::string& problem) {
  {
    const std::lock_guard lock(mutex_);
    if (!topology_ || topology_->find_shard(shard) == nullptr) return;
    outages_[{shard, use}].problem = problem;
  }
  probe_if_due({shard, use});
}

void ShardOutages::note_writes(std::span<const Operation> writes, std::span<const OperationResult> results,
                               AckMode ack) {
  const TopologyPtr known = topology();
  std::set<ShardId> noted;
  for (std::size_t i = 0; known && i < results.size(); ++i) {
    if (!shows_outage(results[i].code)) continue;
    const ShardId shard = known->owner_of(writes[i].key);
    if (noted.insert(shard).second) note(shard, use_of(ack), results[i].message);
  }
}

Result<void> ShardOutages::check(ShardId shard, Use use) {
  const Subject subject{shard, use};
  probe_if_due(subject);
  std::unique_lock lock(mutex_);
  const auto found = outages_.find(subject);
  if (found == outages_.end()) return {};
  Error error{Errc::repeat, found->second.problem};
  const Clock::time_point until = found->second.probed_until - kOutageProbeTime + kOutageProbeGrace;
  if (has_ended_.wait_until(lock, until, [&] { return !outages_.contains(subject); })) return {};
  return error;
}

Result<void> ShardOutages::erase_unwritable(std::vector<Operation>& writes, AckMode ack) {
  const TopologyPtr known = topology();
  if (!known) return {};
  std::set<ShardId> shards;
  for (const Operation& write : writes) shards.insert(known->owner_of(write.key));
  Result<void> outcome;
  for (const ShardId shard : shards) {
    auto usable = check(shard, use_of(ack));
    if (usable) continue;
    std::erase_if(writes, [&](const Operation& write) { return known->owner_of(write.key) == shard; });
    outcome = std::move(usable);
  }
  return outcome;
}

void ShardOutages::probe_if_due(const Subject& subject) {
  std::unique_lock lock(mutex_);
  const auto found = outages_.find(subject);
  if (found == outages_.end() || Clock::now() < found->second.probed_until) return;
  const Clock::time_point deadline = found->second.probed_until = Clock::now() + kOutageProbeTime;
  const TopologyPtr known = topology_;
  lock.unlock();  // the probe may be answered on this thread
  auto key = probe_key_in(subject.first, *known);
  if (!key) return take_probe_result(subject, Errc::ok);
  const auto on_reply = [self = shared_from_this(), subject](CallPtr call) {
    self->take_probe_result(subject, results_of(std::move(call->reply.body), 1).front().code);
  };
  std::vector<ClusterRequest> requests;
  requests.push_back({make_call(probe_request(subject.second, std::move(*key)), on_reply), deadline});
  backend_.submit_to_cluster(std::move(requests));
}

/// Any other error ends the outage too: requests get it at once, and so hold nothing.
void ShardOutages::take_probe_result(const Subject& subject, Errc code) {
  const std::lock_guard lock(mutex_);
  const auto found = outages_.find(subject);
  if (found == outages_.end()) return;
  if (shows_outage(code)) {
    found->second.probed_until = {};
  } else {
    outages_.erase(found);
    has_ended_.notify_all();
  }
}

}  // namespace dkv
