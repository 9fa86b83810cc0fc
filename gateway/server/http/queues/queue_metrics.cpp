#include "gateway/server/http/queues/queue_metrics.hpp"

#include <algorithm>
#include <fmt/core.h>

#include "gateway/server/http/queues/queue_list.hpp"
#include "gateway/text/escaping.hpp"
#include "gateway/text/metrics_text.hpp"

namespace dkv::http {

namespace {

/// One for each scrape job. A page of 1,000 queues has about 0.5 MB.
constexpr std::size_t kMaxKeptQueuePages = 8;
/// A page is kept for so many times what it took, within the two bounds.
constexpr int kQueuePageReuse = 10;
constexpr std::chrono::nanoseconds kMinQueuePageLife = std::chrono::seconds(1);
constexpr std::chrono::nanoseconds kMaxQueuePageLife = std::chrono::minutes(1);

std::string seconds_of_ms(std::uint64_t ms) { return fmt::format("{}.{:03}", ms / 1000, ms % 1000); }

std::string queue_metrics_page(const QueueList& list) {
  std::string page;
  // An empty value leaves the queue out.
  const auto gauge = [&](const std::string& name, const char* help, const auto& value_of) {
    page += metric_header(name, "gauge", help);
    for (const auto& [queue, counts] : list.queues) {
      if (const std::string value = value_of(counts); !value.empty())
        page += fmt::format("{}{{{}}} {}\n", name, escaped_label("queue", queue), value);
    }
  };
  gauge("distrikv_queue_ready_jobs", "Jobs that are due and not held.",
        [](const auto& one) { return std::to_string(one.ready); });
  gauge("distrikv_queue_held_jobs", "Jobs that workers hold.",
        [](const auto& one) { return std::to_string(one.held); });
  gauge("distrikv_queue_delayed_jobs", "Jobs that are not due yet.",
        [](const auto& one) { return std::to_string(one.delayed); });
  gauge("distrikv_queue_retrying_jobs", "Delayed jobs that have failed, and wait for another try.",
        [](const auto& one) { return std::to_string(one.retrying); });
  gauge("distrikv_queue_dead_jobs", "Jobs that were set aside.",
        [](const auto& one) { return std::to_string(one.dead); });
  gauge("distrikv_queue_oldest_age_seconds", "Time since the oldest ready or held job became due, or 0.",
        [](const auto& one) { return seconds_of_ms(one.oldest_age_ms.value_or(0)); });
  gauge("distrikv_queue_oldest_ready_age_seconds", "Time since the oldest ready job became due, or 0.",
        [](const auto& one) { return seconds_of_ms(one.oldest_ready_age_ms.value_or(0)); });
  gauge("distrikv_queue_last_death_timestamp_seconds", "When the newest dead job was set aside.",
        [](const auto& one) { return one.last_death_us ? seconds_of_ms(*one.last_death_us / 1000) : ""; });
  gauge("distrikv_queue_paused", "1 if the queue is paused.",
        [](const auto& one) { return one.is_paused ? "1" : "0"; });
  gauge("distrikv_queue_capped", "1 if a count has reached its limit, and may be too low.",
        [](const auto& one) { return one.is_capped ? "1" : "0"; });
  page +=
      metric_header("distrikv_queue_list_incomplete", "gauge", "1 if queues may be missing from this page.");
  return page.append("distrikv_queue_list_incomplete ").append(list.incomplete.empty() ? "0\n" : "1\n");
}

}  // namespace

std::optional<std::string> QueueMetricsCache::find(const Folders& folders) {
  const std::scoped_lock lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  std::erase_if(pages_, [&](const auto& kept) { return kept.second.until <= now; });
  const auto found = pages_.find(folders);
  return found == pages_.end() ? std::nullopt : std::optional(found->second.page);
}

void QueueMetricsCache::keep(const Folders& folders, const std::string& page,
                             std::chrono::steady_clock::time_point began) {
  const auto now = std::chrono::steady_clock::now();
  const auto life = std::clamp(kQueuePageReuse * (now - began), kMinQueuePageLife, kMaxQueuePageLife);
  const std::scoped_lock lock(mutex_);
  if (pages_.size() < kMaxKeptQueuePages) pages_[folders] = {page, now + life};
}

Answer handle_queue_metrics(const Context& context, const Request& request, const Target& target) {
  if (const auto allowed = context.backend.admit_queue_counts(); !allowed) return answer_to(allowed.error());
  Parameters parameters("folder");
  if (const auto added = parameters.add(target.query, {"folder"}); !added) return answer_to(added.error());
  std::vector<std::string> folders = parameters.values("folder");
  if (folders.empty()) folders.emplace_back();
  auto page = context.queue_metrics->find(folders);
  if (!page) {
    const auto began = std::chrono::steady_clock::now();
    const auto list = list_queues(context, request, folders);
    if (!list) return answer_to(list.error());
    page = queue_metrics_page(*list);
    context.queue_metrics->keep(folders, *page, began);
  }
  return {200, kMetricsType, std::move(*page), {}};
}

}  // namespace dkv::http
