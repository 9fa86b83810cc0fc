#include "gateway/common/queue/job_window.hpp"

#include <algorithm>

namespace dkv::jobs {

namespace {

/// A timer for a due time is checked this often, in case the system clock is set.
constexpr std::chrono::microseconds kLongestTimer = std::chrono::seconds(5);
/// While the watch reports nothing, claims are remembered up to this number.
constexpr std::size_t kMaxRememberedClaims = 4096;

std::string_view below_base(std::string_view key) {
  const std::size_t at = key.find(Queue::kBaseEnd);
  return at == std::string_view::npos ? std::string_view() : key.substr(at + Queue::kBaseEnd.size());
}

}  // namespace

std::vector<JobChange> job_changes_in(const std::vector<WatchedEvent>& events) {
  using Kind = JobChange::Kind;
  std::vector<JobChange> changes;
  for (const WatchedEvent& event : events) {
    const std::string_view path = below_base(event.key);
    const bool is_put = event.type == EventType::put;
    if (!is_put && path == Queue::kPauseName) changes.push_back({Kind::resumed});
    auto job = JobPath::parse(path);
    if (!job || (!job->is_queued() && job->folder != Folder::holds)) continue;
    const Kind kind =
        job->is_queued() ? (is_put ? Kind::added : Kind::taken) : (is_put ? Kind::taken : Kind::freed);
    // A finish deletes the hold, and then the job.
    if (!is_put && job->is_queued() && !changes.empty() && changes.back().job.name == job->name)
      changes.pop_back();
    changes.push_back({kind, std::move(*job), event.value.size()});
  }
  return changes;
}

void JobWindow::Lane::lower_mark(const std::string& name) {
  if (mark && *mark <= name) return;
  mark = name;
  jobs.erase(jobs.lower_bound(*mark), jobs.end());
}

Time JobWindow::Lane::available_at(const Jobs::value_type& job, std::chrono::microseconds patience,
                                   const Moment& now) const {
  const Time known_at = job.second.added_at + patience;
  if (folder == Folder::ready) return known_at;
  const std::chrono::microseconds left(static_cast<std::int64_t>(time_of(job.first) - now.system_us));
  return std::max(known_at, now.steady + std::clamp(left + patience, {}, kLongestTimer));
}

void JobWindow::apply(const JobChange& change, Time now) {
  const std::string& name = change.job.name;
  if (change.kind == JobChange::Kind::added)
    return list(lane_of(change.job.folder), name, {change.bytes, 0, now});
  claims_.erase(name);
  if (change.kind == JobChange::Kind::freed) {
    for (Lane& lane : lanes_) lane.lower_mark(name);
    return;
  }
  for (Lane& lane : lanes_) lane.jobs.erase(name);
  if (scan_ && scan_->taken.size() < kMaxTakenDuringScan) scan_->taken.insert(name);
}

void JobWindow::list(Lane& lane, const std::string& name, const Listed& job) {
  if ((lane.mark && name >= *lane.mark) || claims_.contains(name)) return;
  lane.jobs.emplace(name, job);
  while (lane.jobs.size() > 2 * page_of(lane)) lane.lower_mark(lane.jobs.rbegin()->first);
}

void JobWindow::forget(bool has_gap) {
  for (Lane& lane : lanes_) lane = Lane{lane.folder};
  std::erase_if(claims_, [&](const auto& claim) { return has_gap || claim.second == Claim::ended; });
}

bool JobWindow::is_short(const Lane& lane, std::size_t spread, const Moment& now) const {
  if (!lane.mark || lane.jobs.size() >= std::min(spread, page_of(lane))) return false;
  const bool knows_all_due = lane.folder == Folder::later && !lane.jobs.empty() &&
                             time_of(lane.jobs.rbegin()->first) > now.system_us;
  return !knows_all_due;
}

bool JobWindow::needs_scan(std::size_t spread, const Moment& now) const {
  return scan_ || std::ranges::any_of(lanes_, [&](const Lane& lane) { return is_short(lane, spread, now); });
}

std::optional<PageAsked> JobWindow::begin_scan(std::size_t spread, std::uint64_t stamp, const Moment& now) {
  for (Lane& lane : lanes_) {
    if (!is_short(lane, spread, now)) continue;
    scan_ = Scan{{lane.folder, *std::exchange(lane.mark, std::nullopt), page_of(lane), now.system_us}, stamp};
    return scan_->asked;
  }
  return std::nullopt;
}

void JobWindow::end_scan(const JobPage* page) {
  const Scan scan = *std::exchange(scan_, std::nullopt);
  Lane& lane = lane_of(scan.asked.folder);
  if (page == nullptr) return lane.lower_mark(scan.asked.from);
  if (page->next) {
    lane.lower_mark(*page->next);
    if (page->jobs.empty() || page->jobs.back().is_due) lane.page = std::min(2 * lane.page, kMaxScanItems);
  }
  for (const JobPage::Job& job : page->jobs) {
    if (!job.is_held && !scan.taken.contains(job.name)) list(lane, job.name, {job.bytes, scan.stamp});
  }
}

std::optional<JobWindow::Candidate> JobWindow::pick(const Choice& choice, const Moment& now) {
  const auto is_available = [&](const Lane& lane, Jobs::const_iterator job) {
    return job != lane.jobs.end() && lane.available_at(*job, choice.patience, now) <= now.steady;
  };
  Lane* oldest = nullptr;
  for (Lane& lane : lanes_) {
    if (!is_available(lane, lane.jobs.begin())) continue;
    if (oldest == nullptr || lane.jobs.begin()->first < oldest->jobs.begin()->first) oldest = &lane;
  }
  if (oldest == nullptr) return std::nullopt;
  auto job = oldest->jobs.begin();
  std::advance(job, choice.random % std::min(choice.spread, oldest->jobs.size()));
  if (!is_available(*oldest, job)) job = oldest->jobs.begin();
  if (job->second.bytes > choice.max_bytes) return std::nullopt;
  const bool is_new = oldest->available_at(*job, 2 * kMaxPatience, now) > now.steady;
  auto entry = oldest->jobs.extract(job);
  claims_[entry.key()] = Claim::running;
  return Candidate{
      {oldest->folder, std::move(entry.key())}, entry.mapped().bytes, entry.mapped().scan, is_new};
}

Time JobWindow::next_available(std::chrono::microseconds patience, const Moment& now) const {
  Time first = Time::max();
  for (const Lane& lane : lanes_) {
    if (!lane.jobs.empty()) first = std::min(first, lane.available_at(*lane.jobs.begin(), patience, now));
  }
  return first;
}

void JobWindow::end_claim(const JobPath& job, bool may_be_free) {
  if (may_be_free) lane_of(job.folder).lower_mark(job.name);
  const auto claim = claims_.find(job.name);
  if (claim == claims_.end()) return;
  claim->second = Claim::ended;
  if (may_be_free || claims_.size() > kMaxRememberedClaims) claims_.erase(claim);
}

}  // namespace dkv::jobs
