#include "actors/runtime/slow_log.hpp"

#include <algorithm>
#include <utility>

#include "actors/runtime/copy_latency.hpp"
#include "messages/text/size_text.hpp"

namespace dkv {

namespace {

std::string slow_log_line(const SlowRequest& request) {
  std::string line = request.is_slow ? "slow request: " : "large request: ";
  line += request.api + " " + request.operation;
  if (request.operations > 1) line += " (" + std::to_string(request.operations) + " operations)";
  if (!request.shard.empty()) line += " on shard " + request.shard;
  if (!request.user.empty()) line += " by user " + request.user;
  if (!request.client.empty()) line += " from " + request.client;
  line += ": " + request.outcome + ", request " + format_size(request.request_bytes) + ", reply " +
          format_size(request.reply_bytes);
  if (!request.is_slow) return line;
  return line + ", took " + format_milliseconds(request.duration_us()) + " (" + describe_stages(request) +
         ")";
}

}  // namespace

SlowLog::SlowLog(SlowLimits limits, std::function<void(const std::string&)> log)
    : limits_(limits),
      slow_(limits.slow == Duration::zero() ? Duration::max() : limits.slow),
      large_bytes_(limits.large_bytes == 0 ? SIZE_MAX : limits.large_bytes),
      log_(std::move(log)) {}

void SlowLog::learn(TopologyPtr topology) {
  const std::lock_guard lock(mutex_);
  topology_ = std::move(topology);
}

bool SlowLog::Kind::admit(TimePoint now) {
  if (paid_until > now + (kBurst - 1) * kInterval) return false;
  paid_until = std::max(paid_until, now) + kInterval;
  return true;
}

void SlowLog::add(const RequestTrace& trace, std::size_t request_bytes, std::size_t reply_bytes,
                  TimePoint now, const std::function<ShardId(SlowRequest&)>& describe, bool is_part) {
  SlowRequest request{.request_bytes = request_bytes,
                      .reply_bytes = reply_bytes,
                      .is_slow = is_slow(trace.total()),
                      .is_large = is_large(std::max(request_bytes, reply_bytes))};
  if (!request.is_slow && !request.is_large) return;
  std::unique_lock lock(mutex_);
  if (request.is_slow && !is_part) slow_requests_.count.add();
  if (request.is_large && !is_part) large_requests_.count.add();
  Kind& kind = request.is_large ? large_requests_ : slow_requests_;
  if (!kind.admit(now)) {
    ++omitted_;
    return;
  }
  request.time_ms = in_ms(std::chrono::system_clock::now().time_since_epoch());
  std::ranges::transform(trace.spent, request.stages_us.begin(),
                         [](Duration spent) { return static_cast<std::uint64_t>(spent / 1us); });
  const ShardId shard = describe(request);
  add_names(request, shard, trace[Stage::replica] > Duration::zero() ? trace.commit.replica : NodeId{});
  request.key.resize(std::min(request.key.size(), kMaxSlowKeyBytes));
  if (kind.ring.size() == kKept) kind.ring.pop_front();
  kind.ring.push_back(request);
  lock.unlock();
  if (log_) log_(slow_log_line(request));
}

void SlowLog::add_names(SlowRequest& request, ShardId shard, NodeId replica) const {
  if (!topology_) return;
  if (shard == ShardId{} && request.operations == 1 && !request.key.empty())
    shard = topology_->owner_of(request.key);
  if (const ShardInfo* known = topology_->find_shard(shard)) request.shard = known->name;
  if (const NodeInfo* known = topology_->find_node(replica)) request.replica = known->name;
}

SlowReport SlowLog::report(const Measures& measures, rpc::SlowDetail detail, TimePoint now) const {
  SlowReport report{.threshold_ms = in_ms(limits_.slow), .large_bytes = limits_.large_bytes};
  for (const auto& [shard, copy] : measures.shards()) {
    for (const auto& [replica, latency] : copy->latencies()) {
      if (const auto takes = latency->slowness(now)) report.copies.push_back({shard, replica, in_ms(*takes)});
    }
  }
  const std::lock_guard lock(mutex_);
  report.omitted = omitted_;
  if (detail == rpc::SlowDetail::copies) return report;
  for (const Kind* kind : {&slow_requests_, &large_requests_})
    report.requests.insert(report.requests.end(), kind->ring.begin(), kind->ring.end());
  if (detail != rpc::SlowDetail::keys) {
    for (SlowRequest& request : report.requests) request.key.clear();
  }
  return report;
}

std::size_t value_bytes_of(const rpc::Reply& reply) {
  std::size_t bytes = 0;
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (const OperationResult& result : *results) bytes += result.value.size();
  }
  return bytes;
}

std::string_view outcome_of(const rpc::Reply& reply) {
  if (const auto* error = std::get_if<Error>(&reply.body)) return name_of(error->code);
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (const OperationResult& result : *results) {
      if (result.code != Errc::ok) return name_of(result.code);
    }
  }
  return name_of(Errc::ok);
}

}  // namespace dkv
