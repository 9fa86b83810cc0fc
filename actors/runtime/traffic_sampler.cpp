#include "actors/runtime/traffic_sampler.hpp"

#include <algorithm>
#include <utility>

#include "actors/runtime/zmq/shared.hpp"

namespace dkv {

namespace {

/// 2^64 divided by the golden ratio. Its multiples spread evenly, also if only every n-th one is looked at,
/// so a workload with a fixed rhythm cannot hide a key.
constexpr std::uint64_t kGoldenStep = 0x9e3779b97f4a7c15;

void count_load(LoadTable& table, LoadSubject subject, const Load& load) {
  table[std::move(subject)].add(load);
  if (table.size() < TrafficSampler::kMaxRows) return;
  LoadRows kept = busiest(table, TrafficSampler::kMaxRows / 4);
  table.clear();
  for (LoadRow& row : kept) table.emplace(std::move(row.subject), row.load);
}

LoadTable sum_of_tables(LoadTable one, const LoadTable& other) {
  for (const auto& [subject, load] : other) one[subject].add(load);
  return one;
}

}  // namespace

SampledRequest::SampledRequest(TrafficSampler& sampler, const Caller& caller, std::string_view client,
                               std::span<const Operation> operations)
    : sampler_(sampler), user_(caller ? caller->name : std::string()), client_(client) {
  items_.reserve(operations.size());
  for (const Operation& operation : operations) {
    items_.push_back({std::string(operation.key.substr(0, kMaxKeyBytes)), operation.value.size(),
                      writes(operation), operation.is_prefix, is_on_lease(operation.code)});
  }
}

SampledRequest::SampledRequest(TrafficSampler& sampler, const Caller& caller, std::string_view client,
                               ShardId scanned)
    : SampledRequest(sampler, caller, client, std::span<const Operation>()) {
  scanned_ = scanned;
}

void SampledRequest::finish(const rpc::Reply& reply) const { sampler_.add(*this, reply); }

TrafficSampler::TrafficSampler() : TrafficSampler(runtime::boot_now) {}

void TrafficSampler::learn(TopologyPtr topology) {
  const std::lock_guard lock(mutex_);
  topology_ = std::move(topology);
}

void TrafficSampler::advance(TimePoint now) {
  if (now >= stop_at_) {
    is_on_ = false;
    previous_ = current_ = Period{now};
  } else if (now - current_.start >= kPeriod) {
    // Without calls, more periods may have passed. They were empty.
    const auto passed = (now - current_.start) / kPeriod;
    const TimePoint start = current_.start + passed * kPeriod;
    previous_ = passed == 1 ? std::move(current_) : Period{start - kPeriod};
    current_ = Period{start};
  }
}

void TrafficSampler::add(const SampledRequest& request, const rpc::Reply& reply) {
  const std::lock_guard lock(mutex_);
  advance(clock_());
  if (!is_on_ || !topology_) return;
  if (const auto* page = std::get_if<rpc::ScanReply>(&reply.body); page != nullptr && !page->moved) {
    std::size_t bytes = 0;
    for (const rpc::ScanItem& item : page->items) bytes += item.key.size() + item.value.size();
    return add_item(request, {.is_prefix = true}, bytes);
  }
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  for (std::size_t i = 0; i < request.items_.size(); ++i) {
    const OperationResult* result = results != nullptr && i < results->size() ? &(*results)[i] : nullptr;
    if (result != nullptr && result->code == Errc::moved) continue;
    add_item(request, request.items_[i], result != nullptr ? result->value.size() : 0);
  }
}

void TrafficSampler::add_item(const SampledRequest& request, const SampledRequest::Item& item,
                              std::size_t reply_bytes) {
  const std::uint64_t bytes = item.key.size() + item.value_bytes + reply_bytes;
  const std::uint64_t stride = 1 + current_.seen / kExactOperations;
  const std::uint64_t weight = std::max<std::uint64_t>(1, stride / (1 + bytes / kBytesPerChance));
  if (++current_.seen * kGoldenStep > UINT64_MAX / weight) return;

  Load load{.largest_value = item.is_prefix ? 0 : std::max(item.value_bytes, reply_bytes)};
  (item.writes ? load.writes : load.reads) = weight;
  (item.writes ? load.written_bytes : load.read_bytes) = weight * bytes;
  count_load(current_.clients, {.user = request.user_, .client = request.client_}, load);
  const ShardInfo* shard =
      topology_->find_shard(item.is_prefix ? request.scanned_ : topology_->owner_of(item.key));
  const std::string shard_name = shard != nullptr ? shard->name : std::string();
  if (shard != nullptr) count_load(current_.shards, {.shard = shard_name}, load);
  if (item.key.empty() || item.is_lease) return;
  count_load(current_.keys, {.key = item.key, .shard = shard_name}, load);
  count_load(current_.senders, {.key = item.key, .user = request.user_, .client = request.client_}, load);
}

TopReport TrafficSampler::report(bool with_keys) {
  const std::lock_guard lock(mutex_);
  const TimePoint now = clock_();
  advance(now);
  is_on_ = true;
  stop_at_ = now + kLinger;
  TopReport report{.sampled_ms = in_ms(now - previous_.start),
                   .shards = busiest(sum_of_tables(previous_.shards, current_.shards), kMaxRows),
                   .clients = busiest(sum_of_tables(previous_.clients, current_.clients), kMaxTopRows)};
  if (!with_keys) return report;
  report.has_keys = true;
  report.keys = busiest(sum_of_tables(previous_.keys, current_.keys), kMaxTopRows);
  for (const LoadRow& key : report.keys) {
    LoadTable senders;
    for (const Period* period : {&previous_, &current_}) {
      for (const LoadRow& row : senders_of(period->senders, key.subject.key))
        senders[row.subject].add(row.load);
    }
    for (LoadRow& row : busiest(senders, kReportedSenders)) report.senders.push_back(std::move(row));
  }
  return report;
}

}  // namespace dkv
