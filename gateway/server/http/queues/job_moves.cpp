#include "gateway/server/http/queues/job_moves.hpp"

namespace dkv::http {

std::optional<jobs::JobPath> job_with_id(const jobs::Queue& queue, std::string_view key,
                                         std::string_view id) {
  if (!key.ends_with(id)) return std::nullopt;
  auto job = jobs::JobPath::parse(key.substr(queue.base().size()));
  return job && (job->is_queued() || job->folder == jobs::Folder::dead) ? job : std::nullopt;
}

Result<std::optional<jobs::JobPath>> JobMoves::last_move(const jobs::Queue& queue, std::string_view id,
                                                         const ShardPositions& from,
                                                         const ShardPositions& upto,
                                                         std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  const std::uint64_t watch = ++last_watch_;
  const Reading& running = readings_.emplace(watch, Reading{queue, id}).first->second;
  lock.unlock();
  backend_.tell_watcher(OpenWatch{watch, {queue.base()}, from, upto});
  lock.lock();
  ended_.wait_until(lock, deadline, [&] { return running.state != Reading::State::running; });
  const Reading reading = readings_.extract(watch).mapped();
  lock.unlock();
  backend_.tell_watcher(CloseWatch{watch});
  if (reading.state == Reading::State::done) return reading.job;
  if (reading.state == Reading::State::running)
    return Error{Errc::repeat, "the queue's shard has not reported its changes in time; retry"};
  return Error{Errc::unavailable, "the shard's log lacks changes that were made during the search; retry"};
}

void JobMoves::tell(const WatchNews& news) {
  if (news.bytes != 0) backend_.tell_watcher(WatchTaken{news.watch, news.bytes});
  const std::scoped_lock lock(mutex_);
  const auto found = readings_.find(news.watch);
  if (found == readings_.end() || found->second.state != Reading::State::running) return;
  Reading& reading = found->second;
  for (const WatchedEvent& event : news.events) {
    if (event.type != EventType::put) continue;
    if (auto job = job_with_id(reading.queue, event.key, reading.id)) reading.job = std::move(job);
  }
  if (news.kind == WatchNews::Kind::events || news.kind == WatchNews::Kind::progress) return;
  reading.state = news.kind == WatchNews::Kind::opened ? Reading::State::done : Reading::State::has_gap;
  ended_.notify_all();
}

}  // namespace dkv::http
