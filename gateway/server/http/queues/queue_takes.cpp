#include "gateway/server/http/queues/queue_takes.hpp"

#include <algorithm>

#include "messages/text/no_reply.hpp"

namespace dkv::http {

namespace {

/// A group outlasts its last taker, so that a worker's next take needs no scan.
constexpr std::chrono::seconds kQueueLinger{5};
/// Each group has a watch. With more idle groups than these, the one that has been idle longest ends.
constexpr std::size_t kMaxLingeringQueues = 1'000;
/// The groups of a node share this for their page sizes. A listed job takes about 150 bytes.
constexpr std::size_t kQueuePageKeys = 16'000;
constexpr std::size_t kMinQueuePageKeys = 8;

Error no_scan_for_queue() { return {Errc::overloaded, "the node cannot scan the queue now; retry later"}; }

}  // namespace

void QueueTakes::post(const WatchNews& news, Mailbox& mailbox) {
  QueueNews brief{news.watch, {}, news.kind, news.shard != ShardId{}, jobs::job_changes_in(news.events)};
  if (news.kind == WatchNews::Kind::events && brief.changes.empty()) return;
  mailbox.post([&](Mailbox::Mail& mail) { mail.queue_news.push_back(std::move(brief)); });
}

void QueueTakes::schedule(Group& group, Clock::time_point at) {
  if (at != group.tend_at) {
    agenda_.erase({std::exchange(group.tend_at, at), &group});
    if (at != Clock::time_point::max()) agenda_.emplace(at, &group);
  }
  wake_at_ = agenda_.empty() ? Clock::time_point::max() : agenda_.begin()->first;
  if (!steps_.empty()) wake_at_ = std::min(wake_at_, steps_.begin()->second.deadline + kForwardSlack);
}

// ---- requests

QueueTakes::Group& QueueTakes::group_of(const jobs::Queue& queue) {
  if (const auto found = groups_.find(queue.name()); found != groups_.end()) return found->second;
  const auto reserve = [&gate = shared_.answers](Reservation& memory, SenderId sender, std::size_t bytes) {
    return bytes <= kSmallBytes || gate.reserve(memory, sender, bytes);
  };
  Group& group =
      groups_.try_emplace(queue.name(), next_id(), queue, reserve, shared_.queue_totals).first->second;
  groups_by_id_.emplace(group.id, &group);
  backend_.tell_watcher(OpenWatch{group.id, {queue.base()}, {}});
  return group;
}

void QueueTakes::add(std::uint64_t request, Take& take) {
  Group& group = group_of(take.queue);
  members_.emplace(request, Member{&group, &take});
  group.sender = take.taker.sender;
  group.takers.add(request, std::move(take.taker), Clock::now());
  lingering_.erase({std::exchange(group.ends_at, {}), &group});
  schedule(group, {});
}

void QueueTakes::time_out(std::uint64_t request) {
  const auto member = members_.find(request);
  if (member == members_.end()) return;
  const auto now = Clock::now();
  member->second.group->takers.time_out(request, now, now + options_.retry_time);
  schedule(*member->second.group, {});
}

void QueueTakes::remove(std::uint64_t request) {
  const auto member = members_.extract(request);
  if (member.empty()) return;
  member.mapped().group->takers.remove(request);
  schedule(*member.mapped().group, {});
}

bool QueueTakes::finish_step(std::uint64_t request) {
  const auto member = members_.find(request);
  return member != members_.end() && member->second.group->takers.finish_step(request);
}

// ---- news and replies

void QueueTakes::on_news(const QueueNews& news) {
  const auto found = groups_by_id_.find(news.group);
  if (found == groups_by_id_.end()) return;
  Group& group = *found->second;
  if (news.page) {
    group.takers.on_page(*news.page, Clock::now());
  } else if (news.kind == WatchNews::Kind::events) {
    group.takers.on_changes(news.changes, Clock::now());
  } else if (news.kind == WatchNews::Kind::progress) {
    group.takers.on_watch_progress(news.is_stalled);
  } else {
    group.takers.on_watch_start();
  }
  schedule(group, {});
}

void QueueTakes::on_reply(CallPtr call) {
  const auto step = steps_.find(call->reply.request_id);
  if (step == steps_.end()) return;
  Forwarding& forwarding = step->second.forwarding;
  if (forwarding.after(Forwarding::Kind::queue_step, call->reply, call->origin.is_abandoned()) !=
      Forwarding::Next::forward)
    return end_step(step, std::move(call->reply.body), {Clock::now(), jobs::now_us()});
  forwarding = Forwarding::at_cluster();
  ClusterRequest request{make_call(std::move(call->request)), step->second.deadline};
  request.call->origin.sender = call->origin.sender;
  request.call->origin.abandoned = std::move(call->origin.abandoned);
  calls_.add(std::move(request));
}

/// The group is tended at once, so that a job that it has won reaches its request before a shutdown can.
void QueueTakes::end_step(Steps::iterator step, decltype(rpc::Reply::body) body, const jobs::Moment& now) {
  const RunningStep ended = steps_.extract(step).mapped();
  ended.group->takers.on_results(ended.request, results_of(std::move(body), ended.operations), now.steady);
  tend_group(*ended.group, now);
}

// ---- work

void QueueTakes::tend() {
  const jobs::Moment now{Clock::now(), jobs::now_us()};
  while (!steps_.empty() && steps_.begin()->second.deadline + kForwardSlack <= now.steady)
    end_step(steps_.begin(), rpc::no_reply(true), now);
  while (wake_at_ <= now.steady) tend_group(*agenda_.begin()->second, now);
}

void QueueTakes::tend_group(Group& group, const jobs::Moment& now) {
  group.takers.limit_pages(std::max(kQueuePageKeys / (groups_.size() * options_.loops), kMinQueuePageKeys));
  Clock::time_point next;
  jobs::TakerGroup::Work work = group.takers.tend(now, next);
  if (work.scan) begin_scan(group, std::move(*work.scan));
  for (auto& step : work.steps) begin_step(group, std::move(step), now.steady);
  for (auto& outcome : work.outcomes) answer(std::move(outcome));
  group.takers.is_idle() ? linger(group, now.steady) : schedule(group, next);
}

void QueueTakes::linger(Group& group, Clock::time_point now) {
  if (group.ends_at == Clock::time_point{}) {
    group.ends_at = now + kQueueLinger;
    lingering_.emplace(group.ends_at, &group);
  }
  now < group.ends_at ? schedule(group, group.ends_at) : close(group);
  if (lingering_.size() * options_.loops > kMaxLingeringQueues) close(*lingering_.begin()->second);
}

/// Requires that it is idle.
void QueueTakes::close(Group& group) {
  lingering_.erase({group.ends_at, &group});
  schedule(group, Clock::time_point::max());
  backend_.tell_watcher(CloseWatch{group.id});
  groups_by_id_.erase(group.id);
  groups_.erase(groups_.find(group.takers.queue().name()));
}

void QueueTakes::begin_scan(const Group& group, jobs::PageAsked asked) {
  const auto report = [&mailbox = mailbox_, id = group.id](Result<jobs::JobPage> page) {
    mailbox.post([&](Mailbox::Mail& mail) { mail.queue_news.push_back({id, std::move(page)}); });
  };
  const auto scan = [&backend = backend_, sender = group.sender](ScanOptions options) {
    options.sender = sender;
    options.fails_fast = true;
    return backend.scan(options);
  };
  const auto task = [report, scan, queue = group.takers.queue(), page = std::move(asked)] {
    try {
      report(jobs::read_job_page(scan, queue, page));
    } catch (const std::exception&) {
      report(no_scan_for_queue());
    }
  };
  if (!shared_.queue_scans.add(task)) report(no_scan_for_queue());
}

void QueueTakes::begin_step(Group& group, jobs::TakerGroup::Step step, Clock::time_point now) {
  step.request.request_id = next_id();
  steps_.emplace(step.request.request_id, RunningStep{&group, step.taker, step.request.operations.size(),
                                                      now + options_.call_timeout});
  CallPtr call = make_call(std::move(step.request));
  call->origin.sender = step.sender;
  call->origin.abandoned = std::move(step.is_abandoned);
  calls_.add(std::move(call));
}

void QueueTakes::answer(jobs::TakerGroup::Outcome outcome) {
  const auto member = members_.extract(outcome.taker);
  if (member.empty()) return;
  rpc::Reply reply{outcome.taker, std::vector<OperationResult>(1)};
  if (outcome.error) reply.body = *outcome.error;
  member.mapped().take->outcome = std::move(outcome);
  mailbox_.add(answered_call(std::move(reply)));
}

}  // namespace dkv::http
