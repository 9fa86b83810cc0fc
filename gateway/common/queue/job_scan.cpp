#include "gateway/common/queue/job_scan.hpp"

#include <algorithm>
#include <iterator>

#include "messages/try.hpp"

namespace dkv::jobs {

namespace {

/// Bounds a count that meets many held jobs, or keys that are no jobs.
constexpr std::size_t kMaxCountedPages = 3 * kCountCap / kMaxScanItems;

std::optional<std::string> next_name(const ScanResult& page, const ScanOptions& options) {
  if (!page.cursor.starts_with(options.prefix)) return std::nullopt;
  return page.cursor.substr(options.prefix.size());
}

/// Cuts the page short if its range has more holds than one scan returns.
Result<void> mark_held_jobs(const Scanner& scan, const Queue& queue, JobPage& page) {
  std::vector<JobPage::Job>& all = page.jobs;
  const auto due_end =
      std::partition_point(all.begin(), all.end(), [](const auto& job) { return job.is_due; });
  if (due_end == all.begin()) return {};
  ScanOptions options = keys_in(queue, Folder::holds, all.front().name, kMaxScanItems);
  options.end = queue.key(Folder::holds, std::prev(due_end)->name) + '\0';
  DKV_TRY(const ScanResult holds, scan(options));
  const auto first_from = [&](std::string_view name) {
    return std::partition_point(all.begin(), all.end(), [&](const auto& job) { return job.name < name; });
  };
  for (const rpc::ScanItem& hold : holds.items) {
    const std::string_view name = std::string_view(hold.key).substr(options.prefix.size());
    if (const auto job = first_from(name); job != all.end() && job->name == name) job->is_held = true;
  }
  if (auto next = next_name(holds, options)) {
    all.erase(first_from(*next), all.end());
    page.next = std::move(next);
  }
  return {};
}

/// Returns whether it has seen all due jobs of the folder.
Result<bool> count_due_jobs(const Scanner& scan, const Queue& queue, PageAsked asked, QueueCounts& counts) {
  for (std::size_t pages = 0; pages < kMaxCountedPages; ++pages) {
    DKV_TRY(JobPage page, read_job_page(scan, queue, asked));
    for (const JobPage::Job& job : page.jobs) {
      if (!job.is_due) return true;
      ++(job.is_held ? counts.held : counts.ready);
      const std::uint64_t age_ms = (asked.now_us - std::min(time_of(job.name), asked.now_us)) / 1000;
      counts.oldest_age_ms = std::max(counts.oldest_age_ms.value_or(0), age_ms);
      if (!job.is_held) counts.oldest_ready_age_ms = std::max(counts.oldest_ready_age_ms.value_or(0), age_ms);
    }
    if (!page.next) return true;
    if (counts.ready >= kCountCap) break;
    asked.from = std::move(*page.next);
  }
  return false;
}

/// `newest`, unless null, becomes the job that was written last.
Result<std::uint64_t> count_names(const Scanner& scan, ScanOptions options, QueueCounts& counts,
                                  rpc::ScanItem* newest = nullptr) {
  std::uint64_t count = 0;
  for (std::size_t pages = 0; pages < kMaxCountedPages && count < kCountCap; ++pages) {
    DKV_TRY(ScanResult page, scan(options));
    for (const rpc::ScanItem& item : page.items) {
      if (!is_job_name(std::string_view(item.key).substr(options.prefix.size()))) continue;
      ++count;
      if (newest != nullptr && item.version > newest->version) *newest = item;
    }
    if (page.cursor.empty()) return count;
    options.cursor = std::move(page.cursor);
  }
  counts.is_capped = true;
  return count;
}

Result<std::optional<std::string>> value_in_queue(const Scanner& scan, const std::string& key,
                                                  bool keys_only) {
  DKV_TRY(ScanResult page,
          scan({.prefix = key, .start = {}, .end = key + '\0', .keys_only = keys_only, .cursor = {}}));
  if (page.items.empty()) return std::optional<std::string>();
  return std::optional(std::move(page.items.front().value));
}

Result<void> count_dead_jobs(const Scanner& scan, const Queue& queue, QueueCounts& counts) {
  ScanOptions options = keys_in(queue, Folder::dead, "", kMaxScanItems);
  options.reverse = true;  // so that a capped count sees the new ones
  rpc::ScanItem newest;
  DKV_TRY(counts.dead, count_names(scan, options, counts, &newest));
  if (newest.key.empty()) return {};
  const std::string name = newest.key.substr(options.prefix.size());
  DKV_TRY(const auto record, value_in_queue(scan, queue.key(Folder::errors, name), false));
  const auto death = Death::parse(record.value_or(""));
  counts.last_death_us = death ? death->time_us : time_of(name);
  return {};
}

/// Answers scans of keys from `head`, the queue's first page, as far as it reaches. Ignores their limits.
Scanner scanner_over(const ScanResult& head, const Scanner& scan) {
  return [&](ScanOptions options) -> Result<ScanResult> {
    const KeyRange range = range_of(options);
    if (!options.keys_only || (!head.cursor.empty() && range.high > head.cursor))
      return scan(std::move(options));
    ScanResult page;
    std::ranges::copy_if(head.items, std::back_inserter(page.items), [&](const rpc::ScanItem& item) {
      return item.key >= range.low && item.key < range.high;
    });
    return page;
  };
}

}  // namespace

ScanOptions keys_in(const Queue& queue, Folder folder, std::string_view from, std::size_t limit) {
  ScanOptions options;
  options.prefix = queue.key(folder);
  options.start = queue.key(folder, from);
  options.keys_only = true;
  options.limit = limit;
  return options;
}

Result<JobPage> read_job_page(const Scanner& scan, const Queue& queue, const PageAsked& asked) {
  ScanOptions options = keys_in(queue, asked.folder, asked.from, asked.limit);
  options.with_sizes = true;
  DKV_TRY(const ScanResult found, scan(options));
  JobPage page{{}, next_name(found, options)};
  for (const rpc::ScanItem& item : found.items) {
    std::string name = item.key.substr(options.prefix.size());
    if (!is_job_name(name)) continue;
    const bool is_due = asked.folder == Folder::ready || time_of(name) <= asked.now_us;
    page.jobs.push_back({.name = std::move(name),
                         .bytes = static_cast<std::size_t>(parse_counter(item.value).value_or(0)),
                         .is_due = is_due,
                         .version = item.version});
  }
  if (const auto marked = mark_held_jobs(scan, queue, page); !marked) return marked.error();
  return page;
}

Result<QueueCounts> count_jobs(const Scanner& scan_store, const Queue& queue, std::uint64_t now_us) {
  ScanOptions all;
  all.prefix = queue.base();
  all.keys_only = true;
  all.limit = kMaxScanItems;
  DKV_TRY(const ScanResult head, scan_store(all));
  const Scanner scan = scanner_over(head, scan_store);
  QueueCounts counts;
  DKV_TRY(const auto pause, value_in_queue(scan, queue.pause_key(), true));
  counts.is_paused = pause.has_value();
  for (const Folder folder : {Folder::ready, Folder::later}) {
    DKV_TRY(const bool is_whole, count_due_jobs(scan, queue, {folder, "", kMaxScanItems, now_us}, counts));
    counts.is_capped = counts.is_capped || !is_whole;
  }
  if (counts.is_capped) {
    DKV_TRY(counts.held, count_names(scan, keys_in(queue, Folder::holds, "", kMaxScanItems), counts));
  }
  const std::string first_delayed = job_name(now_us + 1, "");
  DKV_TRY(counts.delayed,
          count_names(scan, keys_in(queue, Folder::later, first_delayed, kMaxScanItems), counts));
  if (counts.delayed > 0) {
    DKV_TRY(counts.retrying,
            count_names(scan, keys_in(queue, Folder::tries, first_delayed, kMaxScanItems), counts));
  }
  if (const auto counted = count_dead_jobs(scan, queue, counts); !counted) return counted.error();
  for (std::uint64_t* count :
       {&counts.ready, &counts.held, &counts.delayed, &counts.retrying, &counts.dead}) {
    counts.is_capped = counts.is_capped || *count >= kCountCap;
    *count = std::min(*count, kCountCap);
  }
  return counts;
}

}  // namespace dkv::jobs
