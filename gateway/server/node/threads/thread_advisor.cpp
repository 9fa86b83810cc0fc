#include "gateway/server/node/threads/thread_advisor.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <numeric>
#include <utility>

#include "actors/runtime/request_thread.hpp"

namespace dkv {

namespace {

constexpr double kFullShare = 0.9;
/// If the other threads are this busy on average, a better spread would gain little.
constexpr double kNearlyFullShare = 0.75;
/// Less than a whole core, because the kernel and the log threads take some of the second of two.
constexpr double kLeastIdleCores = 0.75;
/// A thread with more than this many times its fair share has too much.
constexpr double kUnevenFactor = 1.5;

using PerThread = std::vector<double>;

/// Without those about the node itself, such as the dashboard's.
std::uint64_t requests_of_thread(const ThreadMeasures& thread) {
  std::uint64_t requests = 0;
  for (std::size_t kind = 0; kind < kAskedKinds; ++kind) {
    if (static_cast<Asked>(kind) == Asked::node) continue;
    for (std::size_t i = 0; i <= Times::kBounds.size(); ++i)
      requests += thread.http[kind].took.bucket(i).value() + thread.rpc[kind].took.bucket(i).value();
  }
  return requests;
}

/// 0 for a counter that has started again.
double counter_growth(std::uint64_t before, std::uint64_t after) {
  return static_cast<double>(after - std::min(before, after));
}

PerThread growth_per_thread(const ThreadSample& before, const ThreadSample& after,
                            std::uint64_t ThreadStatus::*counter) {
  PerThread growth(after.threads.size());
  for (std::size_t i = 0; i < growth.size(); ++i)
    growth[i] = counter_growth(before.threads.at(i).*counter, after.threads[i].*counter);
  return growth;
}

double sum_of_threads(const PerThread& values) { return std::accumulate(values.begin(), values.end(), 0.0); }

bool is_uneven(const PerThread& values, std::size_t thread) {
  return values[thread] * static_cast<double>(values.size()) > kUnevenFactor * sum_of_threads(values);
}

/// For a full thread beside others that have time.
std::string remedy_for_uneven_load(const ThreadSample& before, const ThreadSample& after, std::size_t full) {
  PerThread operations(after.threads.size());
  std::pair<double, std::string> busiest;  // of the full thread's shards
  for (const auto& [name, shard] : after.shards) {
    const auto old = before.shards.find(name);
    const double growth =
        counter_growth(old == before.shards.end() ? 0 : old->second.operations, shard.operations);
    operations.at(shard.thread) += growth;
    if (shard.thread == full) busiest = std::max(busiest, {growth, name});
  }
  std::string remedy;
  if (is_uneven(operations, full)) {
    remedy =
        busiest.first < kNearlyFullShare * operations[full]
            ? " It has several busy shards: raise --threads."
            : " Shard " + busiest.second + " fills it: add shards, unless distrikv top shows one hot key.";
  }
  if (is_uneven(growth_per_thread(before, after, &ThreadStatus::requests), full))
    remedy += " One or a few connections bring it most requests: use more connections.";
  if (!remedy.empty()) return remedy;
  return full == 0 ? " It also moves all ZeroMQ messages: use larger batches, or add a node."
                   : " Raise --threads, so that it has fewer shards and connections.";
}

/// Empty unless a thread was full between the samples, and cores were idle.
std::string advice_for_interval(const ThreadSample& before, const ThreadSample& after) {
  const double seconds = std::chrono::duration<double>(after.time - before.time).count();
  const PerThread busy_ms = growth_per_thread(before, after, &ThreadStatus::busy_ms);
  const auto full = static_cast<std::size_t>(std::ranges::max_element(busy_ms) - busy_ms.begin());
  const double idle = idle_cores(before.cores, after.cores, seconds);
  if (busy_ms[full] < kFullShare * 1e3 * seconds || idle < kLeastIdleCores) return {};
  const auto least_time = std::chrono::duration_cast<std::chrono::seconds>(ThreadAdvisor::kFullIntervals *
                                                                           ThreadAdvisor::kInterval);
  const long whole_cores = std::lround(idle);
  const std::string finding = "thread " + request_thread_name(full) + " has been full for " +
                              std::to_string(least_time.count()) + " s or more, while " +
                              (whole_cores == 1 ? "a core is" : std::to_string(whole_cores) + " cores are") +
                              " idle.";
  const auto others = static_cast<double>(busy_ms.size() - 1);
  if (sum_of_threads(busy_ms) - busy_ms[full] < kNearlyFullShare * 1e3 * seconds * others)
    return finding + remedy_for_uneven_load(before, after, full);
  if (busy_ms.size() == kMaxRequestThreads) return finding + " Add a node.";
  return finding + " Raise --threads, which is " + std::to_string(busy_ms.size()) + ".";
}

}  // namespace

std::vector<ThreadStatus> thread_statuses(const Measures& measures, const NodeStatus& status) {
  std::vector<ThreadStatus> threads;
  threads.reserve(measures.threads.size());
  for (const ThreadMeasures& one : measures.threads) {
    threads.push_back({.cpu_ms = one.cpu_us.value() / 1000,
                       .busy_ms = one.busy_us.value() / 1000,
                       .requests = requests_of_thread(one),
                       .queued_calls = one.queued_calls.value()});
  }
  const auto shards = measures.shards();
  for (const MemberStatus& member : status.members) {
    const auto shard = shards.find(member.shard_name);
    if (shard == shards.end()) continue;
    ThreadStatus& thread = threads.at(shard->second->thread.value());
    ++thread.shards;
    thread.primaries += member.primary ? 1 : 0;
  }
  return threads;
}

ThreadSample sample_threads(const Measures& measures, const MachineCores& cores, TimePoint now) {
  ThreadSample sample{.time = now, .threads = thread_statuses(measures, {}), .cores = cores.sample()};
  for (const auto& [name, shard] : measures.shards())
    sample.shards[name] = {shard->thread.value(), shard->reads.value() + shard->writes.value()};
  return sample;
}

void ThreadAdvisor::add(ThreadSample sample) {
  std::string advice = last_ ? advice_for_interval(*last_, sample) : "";
  last_ = std::move(sample);
  full_intervals_ = advice.empty() ? 0 : full_intervals_ + 1;
  const std::lock_guard lock(mutex_);
  advice_ = full_intervals_ >= kFullIntervals ? std::move(advice) : "";
}

std::string ThreadAdvisor::advice() const {
  const std::lock_guard lock(mutex_);
  return advice_;
}

}  // namespace dkv
