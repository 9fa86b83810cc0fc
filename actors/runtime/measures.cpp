#include "actors/runtime/measures.hpp"

#include <algorithm>

namespace dkv {

std::string_view label_of(Asked asked) {
  if (asked == Asked::several) return "several";
  if (asked == Asked::lease) return "lease";
  if (asked == Asked::scan) return "scan";
  if (asked == Asked::wait) return "wait";
  if (asked == Asked::node) return "node";
  return kind_of(all_operations()[static_cast<std::size_t>(asked)]).name;
}

void Times::add(Duration took) {
  const auto bound = std::ranges::find_if(kBounds, [took](Duration upper) { return upper >= took; });
  buckets_[static_cast<std::size_t>(bound - kBounds.begin())].add();
  sum_us_.add(
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(took).count()));
}

void Times::add(const Times& more) {
  for (std::size_t i = 0; i < buckets_.size(); ++i) buckets_[i].add(more.buckets_[i].value());
  sum_us_.add(more.sum_us_.value());
}

Asked asked_by(const rpc::Request& request) {
  if (request.type == rpc::Type::scan) return Asked::scan;
  if (request.wait) return Asked::wait;
  if (request.type != rpc::Type::operations || request.operations.empty()) return Asked::node;
  const OpCode first = request.operations.front().code;
  const bool all_alike = std::all_of(request.operations.begin(), request.operations.end(),
                                     [&](const Operation& one) { return one.code == first; });
  return all_alike ? asked_by(first) : Asked::several;
}

void RequestMeasures::add(const rpc::Reply& reply, Duration took_now) {
  took.add(took_now);
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (const OperationResult& result : *results) outcomes[static_cast<std::size_t>(result.code)].add();
  } else {
    const auto* error = std::get_if<Error>(&reply.body);
    outcomes[static_cast<std::size_t>(error != nullptr ? error->code : Errc::ok)].add();
  }
}

void RequestMeasures::add(const RequestMeasures& more) {
  took.add(more.took);
  for (std::size_t i = 0; i < kOutcomes; ++i) outcomes[i].add(more.outcomes[i].value());
}

void ShardMeasures::show_latency(const std::string& replica,
                                 const std::shared_ptr<const CopyLatency>& latency) {
  const std::lock_guard lock(mutex_);
  std::erase_if(latencies_, [](const auto& entry) { return entry.second.expired(); });
  latencies_[replica] = latency;
}

std::map<std::string, std::shared_ptr<const CopyLatency>> ShardMeasures::latencies() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::shared_ptr<const CopyLatency>> shown;
  for (const auto& [replica, latency] : latencies_) {
    if (auto kept = latency.lock()) shown.emplace(replica, std::move(kept));
  }
  return shown;
}

std::unique_ptr<ThreadMeasures> Measures::total() const {
  auto sum = std::make_unique<ThreadMeasures>();
  for (const ThreadMeasures& one : threads) {
    for (std::size_t i = 0; i < kAskedKinds; ++i) {
      sum->http[i].add(one.http[i]);
      sum->rpc[i].add(one.rpc[i]);
    }
    sum->longest_turn_us.set(std::max(sum->longest_turn_us.value(), one.longest_turn_us.value()));
    sum->queued_calls.add(one.queued_calls.value());
    sum->dropped_calls.add(one.dropped_calls.value());
    sum->busy_us.add(one.busy_us.value());
    sum->cpu_us.add(one.cpu_us.value());
  }
  return sum;
}

std::shared_ptr<ShardMeasures> Measures::of(const std::string& shard) {
  const std::lock_guard lock(mutex_);
  auto& found = shards_[shard];
  if (found == nullptr) found = std::make_shared<ShardMeasures>();
  return found;
}

void Measures::forget(const std::string& shard) {
  const std::lock_guard lock(mutex_);
  shards_.erase(shard);
}

std::map<std::string, std::shared_ptr<ShardMeasures>> Measures::shards() const {
  const std::lock_guard lock(mutex_);
  return shards_;
}

}  // namespace dkv
