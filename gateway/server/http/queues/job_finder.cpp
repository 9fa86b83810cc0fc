#include "gateway/server/http/queues/job_finder.hpp"

#include <algorithm>
#include <utility>

#include "messages/try.hpp"

namespace dkv::http {

namespace {

std::vector<jobs::Folder> folders_of(JobState state) {
  if (state == JobState::dead) return {jobs::Folder::dead};
  if (state == JobState::delayed) return {jobs::Folder::later};
  return {jobs::Folder::ready, jobs::Folder::later};  // a delayed job stays in its folder when it is due
}

bool fills_a_batch(const FoundJobs& found, std::size_t bytes, std::size_t most) {
  return found.jobs.size() == std::min(most, JobItem::kMaxPerBatch) || bytes >= kScanPageBytes;
}

}  // namespace

JobFinder::JobFinder(jobs::Scanner scan, const jobs::Queue& queue, const JobSelection& selection)
    : scan_(std::move(scan)), queue_(queue), selection_(selection) {}

Result<FoundJobs> JobFinder::find(const std::string& from, std::size_t most) const {
  return selection_.order == JobSelection::Order::newest_first ? find_newest_dead(from, most)
                                                               : find_oldest(from, most);
}

/// Merges the folders by name. `from` is inclusive.
Result<FoundJobs> JobFinder::find_oldest(const std::string& from, std::size_t most) const {
  DKV_TRY(const auto first, first_possible_name(from));
  if (!first) return FoundJobs{};
  Candidates candidates;
  for (const jobs::Folder folder : folders_of(selection_.state)) {
    if (const auto added = add_page(folder, *first, candidates); !added) return added.error();
  }
  std::ranges::sort(candidates.jobs, {},
                    [](const Candidate& one) -> const std::string& { return one.job.name; });
  FoundJobs found{.next = candidates.unread};
  std::size_t bytes = 0;
  for (Candidate& candidate : candidates.jobs) {
    const bool may_follow_unread_jobs = candidates.unread && candidate.job.name >= *candidates.unread;
    if (may_follow_unread_jobs) break;
    if (fills_a_batch(found, bytes, most)) {
      found.next = candidate.job.name;
      break;
    }
    bytes += bytes_to_read(candidate.value_bytes);
    found.jobs.push_back(std::move(candidate.job));
  }
  return found;
}

/// `before` is exclusive, so the result's `next` is the last name that it has looked at.
Result<FoundJobs> JobFinder::find_newest_dead(const std::string& before, std::size_t most) const {
  ScanOptions options = jobs::keys_in(queue_, jobs::Folder::dead, "", selection_.limit);
  options.reverse = true;
  options.with_sizes = true;
  if (!before.empty()) options.end = options.prefix + before;
  DKV_TRY(const ScanResult page, scan_(options));
  FoundJobs found;
  std::size_t bytes = 0;
  for (const rpc::ScanItem& item : page.items) {
    if (fills_a_batch(found, bytes, most)) return found;
    std::string name = item.key.substr(options.prefix.size());
    found.next = name;
    if (!jobs::is_job_name(name) || !selection_.cursor.covers(item.version)) continue;
    bytes += bytes_to_read(static_cast<std::size_t>(parse_counter(item.value).value_or(0)));
    found.jobs.push_back({jobs::Folder::dead, std::move(name)});
  }
  const bool has_more = page.cursor.size() > options.prefix.size();
  found.next = has_more ? std::optional(page.cursor.substr(options.prefix.size())) : std::nullopt;
  return found;
}

/// Skips the due jobs before the delayed ones, and the ready jobs between held ones. Nothing: none is left.
Result<std::optional<std::string>> JobFinder::first_possible_name(const std::string& from) const {
  if (selection_.state == JobState::held) return first_held_name(from);
  if (selection_.state != JobState::delayed) return std::optional(from);
  const std::string first_delayed = jobs::job_name(now_us_ + 1, "");
  return std::optional(std::max(from, first_delayed));
}

Result<std::optional<std::string>> JobFinder::first_held_name(const std::string& from) const {
  const ScanOptions holds = jobs::keys_in(queue_, jobs::Folder::holds, from, 1);
  DKV_TRY(const ScanResult page, scan_(holds));
  const std::string& key = page.items.empty() ? page.cursor : page.items.front().key;
  return key.empty() ? std::nullopt : std::optional(key.substr(holds.prefix.size()));
}

Result<void> JobFinder::add_page(jobs::Folder folder, const std::string& from, Candidates& candidates) const {
  const bool wants_held = selection_.state == JobState::held;
  const bool wants_due = wants_held || selection_.state == JobState::ready;
  const std::uint64_t due_until_us = wants_due ? now_us_ : 0;  // holds are read only for due jobs
  DKV_TRY(jobs::JobPage page,
          jobs::read_job_page(scan_, queue_, {folder, from, kMaxScanItems, due_until_us}));
  for (jobs::JobPage::Job& job : page.jobs) {
    if (wants_due && !job.is_due) return {};  // nor is the rest of the folder, so none of it counts as unread
    if (selection_.cursor.covers(job.version) && job.is_held == wants_held)
      candidates.jobs.push_back({{folder, std::move(job.name)}, job.bytes});
  }
  const bool ends_first = page.next && (!candidates.unread || *page.next < *candidates.unread);
  if (ends_first) candidates.unread = std::move(page.next);
  return {};
}

/// A scan gives the size of a dead job's value, but not that of its error.
std::size_t JobFinder::bytes_to_read(std::size_t value_bytes) const {
  return value_bytes + (selection_.state == JobState::dead ? jobs::kMaxJobErrorBytes : 0);
}

}  // namespace dkv::http
