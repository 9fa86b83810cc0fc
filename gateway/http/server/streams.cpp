#include "gateway/http/server/streams.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <system_error>
#include <unistd.h>

#include "gateway/json/json.hpp"
#include "messages/authorizer.hpp"
#include "messages/watch_progress.hpp"

namespace dkv::http {

namespace {
constexpr std::uint64_t kStopId = 0;  // no stream has this number
/// A client that has taken nothing for so long is gone, or stuck.
constexpr std::chrono::seconds kPatience{30};
/// How often a secure node looks for changed users while its streams are quiet.
constexpr int kRecheckMs = 250;
/// What has been taken is told in such steps: well below what the watcher lets be untaken.
constexpr std::uint64_t kToldBytes = std::uint64_t{256} << 10;
/// Output that grew beyond this is given back when it is sent.
constexpr std::size_t kKeptBytes = std::size_t{64} << 10;
/// After a page that could not be read.
constexpr std::chrono::milliseconds kRescanPause{50};
/// In a heartbeat, in place of the shards that a scan cannot read.
constexpr std::string_view kUnreachableRecords = "(records)";

std::string empty_event(std::string_view name) { return "event: " + std::string(name) + "\ndata: {}\n"; }

Position& place(ShardPositions& positions, ShardId shard) {
  const auto found = std::lower_bound(positions.begin(), positions.end(), shard,
                                      [](const auto& one, ShardId key) { return one.first < key; });
  if (found != positions.end() && found->first == shard) return found->second;
  return positions.insert(found, {shard, {}})->second;
}

void watch_fd(int epoll, int operation, int fd, std::uint32_t events, std::uint64_t id) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = id;
  if (::epoll_ctl(epoll, operation, fd, &event) != 0)
    throw std::system_error(errno, std::system_category(), "epoll");
}
}  // namespace

Streams::Streams(Shared& shared, std::size_t max_pending_bytes, TellWatcher tell_watcher,
                 InitialScan::Scan scan)
    : shared_(shared),
      max_pending_bytes_(max_pending_bytes),
      tell_watcher_(std::move(tell_watcher)),
      scan_(std::move(scan)) {
  epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  interrupter_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  try {
    watch_fd(epoll_, EPOLL_CTL_ADD, interrupter_, EPOLLIN, kStopId);
  } catch (...) {
    for (const int fd : {epoll_, interrupter_}) {
      if (fd >= 0) ::close(fd);
    }
    throw;
  }
}

Streams::~Streams() {
  stop();
  if (scanner_.joinable()) scanner_.join();
  ::close(epoll_);
  ::close(interrupter_);
}

void Streams::start() {
  thread_ = std::thread([this] { run(); });
  scanner_ = std::thread([this] { run_scans(); });
}

void Streams::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
    stopped_ = true;
  }
  scan_is_due_.notify_one();
  const std::uint64_t once = 1;
  static_cast<void>(!::write(interrupter_, &once, sizeof once));
  if (thread_.joinable()) thread_.join();
  const std::lock_guard lock(mutex_);
  while (!streams_.empty()) end(streams_.begin());
}

void Streams::add(ConnectionPtr connection) {
  const auto asked = connection->watch();
  const int fd = connection->fd();
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  const std::uint64_t number = ++last_number_;
  Stream& stream = streams_[number];
  stream.connection = std::move(connection);
  stream.keys_only = asked->keys_only;
  stream.at = asked->from;
  std::sort(stream.at.begin(), stream.at.end());
  ++shared_.streams;
  const bool scans = asked->initial && asked->from.empty();
  if (asked->initial) append_event(stream.output, empty_event(asked->opening), scans ? kResetToken : "");
  OpenWatch watch = scans ? begin_scan(stream) : OpenWatch{0, asked->prefixes, asked->from};
  watch.watch = number;
  tell_watcher_(std::move(watch));
  pending_ += stream.output.size();
  epoll_event event{};
  event.events = EPOLLRDHUP;
  event.data.u64 = number;
  // The poller, which has it disarmed, has an epoll of its own.
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) return end(streams_.find(number));
  end_if_forbidden(streams_.find(number));  // the users may have changed since the request was admitted
  if (const auto added = streams_.find(number); added != streams_.end()) send(added, stream.output.size());
}

/// Checks all streams again if the users have changed.
void Streams::end_forbidden() {
  if (shared_.access == nullptr) return;
  const std::uint64_t generation = shared_.access->generation();
  if (std::exchange(checked_generation_, generation) == generation) return;
  for (auto at = streams_.begin(); at != streams_.end();) end_if_forbidden(at++);
}

void Streams::end_if_forbidden(Map::iterator stream) {
  const Connection& connection = *stream->second.connection;
  const WatchAsked& asked = *connection.watch();
  if (asked.caller == nullptr) return;
  const auto caller = shared_.access->refresh(asked.caller);
  auto allowed = caller ? Result<void>() : caller.error();
  for (const std::string& prefix : asked.prefixes) {
    if (allowed) allowed = authorize_watch(*caller, prefix);
  }
  if (allowed) return;
  Error error = allowed.error();
  if (!shared_.access->is_current()) error.code = Errc::unavailable;
  shared_.access->log_refusal("http", connection.address(),
                              "ended a watch of user " + asked.caller->name + ": " + error.message);
  const std::string event = error_data(error) + "\n";
  stream->second.output += event;
  pending_ += event.size();
  flush(stream->first, stream->second);  // a client that is behind learns the reason when it reconnects
  end(stream);
}

void Streams::end(Map::iterator stream) {
  --shared_.streams;
  if (stream->second.phase == Phase::scanning)
    std::erase_if(due_scans_, [&](const auto& due) { return due.first == stream->first; });
  pending_ -= stream->second.output.size();
  tell_watcher_(CloseWatch{stream->first});
  streams_.erase(stream);  // closes
}

void Streams::run() {
  std::array<epoll_event, 128> events;
  const int timeout_ms = shared_.access != nullptr ? kRecheckMs : -1;
  while (true) {
    const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), timeout_ms);
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
    end_forbidden();
    for (int i = 0; i < count; ++i) {
      const epoll_event& event = events[static_cast<std::size_t>(i)];
      const auto stream = streams_.find(event.data.u64);
      if (stream == streams_.end()) continue;  // ended meanwhile
      const bool has_gone = (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
      if (has_gone || !flush(stream->first, stream->second)) end(stream);
    }
  }
}

// ---- the present records

/// Returns the watch for the time of the scan. It has no prefix, and only brings the news of progress, on
/// which a stream shows that it lives and is cut if it is stuck.
OpenWatch Streams::begin_scan(Stream& stream) {
  stream.phase = Phase::scanning;
  stream.scan = std::make_unique<InitialScan>(stream.connection->watch());
  append(stream, empty_event("reset"));
  return {};
}

void Streams::run_scans() {
  std::unique_lock lock(mutex_);
  while (true) {
    scan_is_due_.wait(lock, [&] { return stopped_ || !due_scans_.empty(); });
    if (stopped_) return;
    auto [number, scan] = std::move(due_scans_.front());
    due_scans_.pop_front();
    lock.unlock();
    const std::string events = scan->read_page(scan_);
    if (scan->has_failed()) std::this_thread::sleep_for(kRescanPause);
    lock.lock();
    take_page(number, std::move(scan), events);
  }
}

void Streams::take_page(std::uint64_t number, std::unique_ptr<InitialScan> scan, const std::string& events) {
  end_forbidden();
  auto found = streams_.find(number);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  const std::size_t before = stream.output.size();
  stream.output += events;
  stream.scan_fails = scan->has_failed();
  if (scan->is_done()) {
    stream.phase = Phase::catching_up;
    stream.at.clear();
    found = replace_watch(found, scan->watch());
  } else {
    stream.scan = std::move(scan);
  }
  send(found, before);
}

/// After a gap, the client's copy is replaced.
void Streams::restart(Map::iterator stream) {
  const std::size_t before = stream->second.output.size();
  send(replace_watch(stream, begin_scan(stream->second)), before);
}

/// The stream gets a new number, so that no news of its old watch reaches it. It stays at its address.
Streams::Map::iterator Streams::replace_watch(Map::iterator stream, OpenWatch watch) {
  tell_watcher_(CloseWatch{stream->first});
  auto node = streams_.extract(stream);
  node.key() = watch.watch = ++last_number_;
  node.mapped().untaken = 0;
  arm(node.key(), node.mapped());
  tell_watcher_(std::move(watch));
  return streams_.insert(std::move(node)).position;
}

// ---- what is told

void Streams::tell(const WatchNews& news) {
  const std::lock_guard lock(mutex_);
  end_forbidden();
  const auto found = streams_.find(news.watch);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  if (stream.phase == Phase::scanning && news.kind != WatchNews::Kind::progress) return;
  const WatchAsked& asked = *stream.connection->watch();
  stream.untaken += news.bytes;
  // It may have taken some: the system says so only when a third of its buffer is free.
  if (news.kind == WatchNews::Kind::progress && stream.waits && !flush(found->first, stream))
    return end(found);
  const std::size_t before = stream.output.size();
  if (!news.positions.empty()) stream.at = news.positions;
  switch (news.kind) {
    case WatchNews::Kind::opened:
      stream.phase = Phase::opened;
      append(stream, empty_event(asked.initial ? "synced" : asked.opening));
      break;
    case WatchNews::Kind::events:
      append_events(stream, news);
      place(stream.at, news.shard) = news.upto;
      break;
    case WatchNews::Kind::too_old:
    case WatchNews::Kind::diverged:
      if (asked.initial) return restart(found);
      place(stream.at, news.shard) = news.upto;
      append(stream, gap_data(news));
      break;
    case WatchNews::Kind::progress:
      if (is_stuck(stream)) return end(found);
      if (!stream.waits) return send_heartbeat(found, news.shard_name);
      break;
  }
  send(found, before);
}

/// A stream that began at an isolated node stays, or its client could reconnect for ever. So does one that has
/// no resume token yet.
void Streams::send_heartbeat(Map::iterator found, std::string_view unreachable) {
  const std::uint64_t number = found->first;
  Stream& stream = found->second;
  const bool is_isolated = unreachable.starts_with(kUnreachableKeepers);
  const bool is_cut_off = is_isolated && unreachable != kUnreachableKeepers;
  const bool ends = is_cut_off && stream.had_keepers && stream.phase != Phase::opening;
  stream.had_keepers = stream.had_keepers || !is_isolated;
  if (unreachable.empty() && stream.scan_fails) unreachable = kUnreachableRecords;
  const std::size_t before = stream.output.size();
  append(stream, unreachable.empty() ? ":\n" : ":\nunreachable: " + std::string(unreachable) + "\n");
  send(found, before);
  if (const auto left = streams_.find(number); ends && left != streams_.end()) end(left);
}

/// Sends what was appended to the `counted_bytes` of output that `pending_` has already.
void Streams::send(Map::iterator found, std::size_t counted_bytes) {
  Stream& stream = found->second;
  pending_ += stream.output.size() - counted_bytes;
  if (!stream.waits && !flush(found->first, stream)) return end(found);
  // It goes on where it was, when it comes back.
  if (pending_ > max_pending_bytes_ && stream.waits) end(found);
}

void Streams::announce(const Topology& topology) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(announced_layout_, topology.layout) == topology.layout) return;
  const std::string lines = "cluster: " + cluster_json(topology) + "\n";
  for (auto at = streams_.begin(); at != streams_.end();) {
    const auto stream = at++;
    stream->second.output += lines;
    pending_ += lines.size();
    if (!stream->second.waits && !flush(stream->first, stream->second)) end(stream);
  }
}

/// An event, or a comment, with the place after it. Before the watch has begun everywhere it has none.
void Streams::append(Stream& stream, std::string_view lines) const {
  if (stream.phase == Phase::opened) return append_event(stream.output, lines, to_string(stream.at));
  append_event(stream.output, lines, stream.phase == Phase::opening ? "" : kResetToken);
}

void Streams::append_events(Stream& stream, const WatchNews& news) {
  for (const WatchedEvent& event : news.events) {
    place(stream.at, news.shard) = event.position;
    if (event.value.size() > kSmallBytes) {  // not worth the memory
      append(stream, event_data(event, stream.keys_only));
    } else {
      append(stream, data_of(news, event, stream.keys_only));
    }
  }
}

/// Made once for all who are told of it.
const std::string& Streams::data_of(const WatchNews& news, const WatchedEvent& event, bool keys_only) {
  if (formatted_for_.lock() != news.owner) {
    formatted_.clear();
    formatted_for_ = news.owner;
  }
  std::string& lines = formatted_[event.position.seq.value * 2 + (keys_only ? 1 : 0)];
  if (lines.empty()) lines = event_data(event, keys_only);
  return lines;
}

/// False: the client is gone.
bool Streams::flush(std::uint64_t number, Stream& stream) {
  while (stream.written < stream.output.size()) {
    const auto sent =
        stream.connection->transport().send(std::string_view(stream.output).substr(stream.written));
    if (sent.status == Transport::Status::closed) return false;
    if (sent.status != Transport::Status::done) {
      if (!stream.waits) stream.moved = Clock::now();
      want_output(number, stream, true);
      return true;
    }
    stream.written += sent.bytes;
    stream.moved = Clock::now();
  }
  want_output(number, stream, false);
  pending_ -= stream.output.size();
  stream.output.clear();
  stream.written = 0;
  if (stream.output.capacity() > kKeptBytes) stream.output.shrink_to_fit();
  if (stream.untaken >= kToldBytes) tell_watcher_(WatchTaken{number, std::exchange(stream.untaken, 0)});
  if (stream.scan) {
    due_scans_.emplace_back(number, std::move(stream.scan));
    scan_is_due_.notify_one();
  }
  return true;
}

void Streams::want_output(std::uint64_t number, Stream& stream, bool wanted) {
  if (std::exchange(stream.waits, wanted) != wanted) arm(number, stream);
}

void Streams::arm(std::uint64_t number, const Stream& stream) const {
  epoll_event event{};
  event.events = EPOLLRDHUP | (stream.waits ? EPOLLOUT : 0U);
  event.data.u64 = number;
  ::epoll_ctl(epoll_, EPOLL_CTL_MOD, stream.connection->fd(), &event);
}

bool Streams::is_stuck(const Stream& stream) const {
  return stream.waits && Clock::now() - stream.moved > kPatience;
}

}  // namespace dkv::http
