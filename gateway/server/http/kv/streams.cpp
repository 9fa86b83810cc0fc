#include "gateway/server/http/kv/streams.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <system_error>
#include <tuple>
#include <unistd.h>
#include <vector>

#include "gateway/common/json/cluster_json.hpp"
#include "messages/authorizer.hpp"
#include "messages/watch_progress.hpp"
#include "topology/token_mark.hpp"

namespace dkv::http {

namespace {
constexpr std::uint64_t kInterruptId = 0;  // no stream has this number
/// A client that has taken nothing for so long is the first to lose its memory.
constexpr std::chrono::seconds kStalledStreamTime{2};
/// How often a secure node looks for changed users while its streams are quiet.
constexpr int kRecheckMs = 250;
/// What has been taken is told in such steps: well below what the watcher lets be untaken.
constexpr std::uint64_t kToldBytes = std::uint64_t{256} << 10;
/// Otherwise the kernel copies megabytes for each client that does not read, while all streams wait.
constexpr int kMaxUnsentSocketBytes = 64 << 10;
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

/// Whether the token has a mark that the node can neither trust nor call foreign.
bool needs_founders(const ShardPositions& token, const ClusterIdentity& own) {
  const auto names_cluster = [](const auto& one) { return one.first == kTokenMarkShard && one.second != Position{}; };
  return own.founders.empty() && std::ranges::any_of(token, names_cluster);
}

void watch_fd(int epoll, int operation, int fd, std::uint32_t events, std::uint64_t id) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = id;
  if (::epoll_ctl(epoll, operation, fd, &event) != 0)
    throw std::system_error(errno, std::system_category(), "epoll");
}
}  // namespace

Streams::Streams(Shared& shared, BudgetPtr unread, Timeouts timeouts, TellWatcher tell_watcher,
                 InitialScan::Scan scan, std::function<ClusterIdentity()> identity)
    : shared_(shared),
      unread_(std::move(unread)),
      timeouts_(timeouts),
      tell_watcher_(std::move(tell_watcher)),
      scan_(std::move(scan)),
      identity_(std::move(identity)) {
  epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  interrupter_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  try {
    watch_fd(epoll_, EPOLL_CTL_ADD, interrupter_, EPOLLIN, kInterruptId);
  } catch (...) {
    for (const int fd : {epoll_, interrupter_}) {
      if (fd >= 0) ::close(fd);
    }
    throw;
  }
  shared_.wait_slots.on_watch_revoked([this] { interrupt(); });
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
  interrupt();
  if (thread_.joinable()) thread_.join();
  const std::lock_guard lock(mutex_);
  send_announcement();
  while (!streams_.empty()) end(streams_.begin());
}

void Streams::interrupt() const { static_cast<void>(::eventfd_write(interrupter_, 1)); }

void Streams::add(ConnectionPtr connection) {
  const auto asked = connection->watch();
  const int fd = connection->fd();
  ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kMaxUnsentSocketBytes, sizeof kMaxUnsentSocketBytes);
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  const std::uint64_t number = ++last_number_;
  Stream& stream = streams_[number];
  stream.connection = std::move(connection);
  stream.keys_only = asked->keys_only;
  stream.at = asked->from;
  std::sort(stream.at.begin(), stream.at.end());
  stream.slot = std::move(*asked->slot);
  if (stream.slot.is_revoked()) interrupt();
  stream.arrival = number;
  stream.unread = Reservation(unread_, asked->sender);
  OpenWatch watch = first_watch(stream, identity_());
  watch.watch = number;
  tell_watcher_(std::move(watch));
  epoll_event event{};
  event.events = EPOLLRDHUP;
  event.data.u64 = number;
  // The poller, which has it disarmed, has an epoll of its own.
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) return end(streams_.find(number));
  end_if_forbidden(streams_.find(number));  // the users may have changed since the request was admitted
  if (const auto added = streams_.find(number); added != streams_.end()) send(added);
}

/// Until the node can judge the token, this is a probe, for its heartbeats.
OpenWatch Streams::first_watch(Stream& stream, const ClusterIdentity& own) {
  const WatchAsked& asked = *stream.connection->watch();
  stream.phase = needs_founders(stream.at, own) ? Phase::identifying : Phase::opening;
  if (stream.phase == Phase::identifying) return {0, asked.prefixes, {}, {}, true};
  const bool is_foreign = keep_only_foreign_mark(stream.at, own);
  const bool scans = asked.initial && (stream.at.empty() || is_foreign);
  if (asked.initial) append_event(stream.output, empty_event(asked.opening), scans ? kResetToken : "");
  return scans ? begin_scan(stream) : OpenWatch{0, asked.prefixes, stream.at};
}

/// For news of that probe.
void Streams::identify(Map::iterator stream, const WatchNews& news) {
  const ClusterIdentity own = identity_();
  if (!needs_founders(stream->second.at, own)) return send(replace_watch(stream, first_watch(stream->second, own)));
  if (news.kind == WatchNews::Kind::progress) send_heartbeat(stream, news.shard_name);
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
  if (caller && !shared_.access->is_current(*caller)) error.code = Errc::unavailable;
  shared_.access->log_refusal("http", connection.address(),
                              "ended a watch of user " + asked.caller->name + ": " + error.message);
  end_with(stream, error);
}

void Streams::end_revoked() {
  eventfd_t interrupts = 0;
  static_cast<void>(::eventfd_read(interrupter_, &interrupts));
  for (auto at = streams_.begin(); at != streams_.end();) {
    if (const auto stream = at++; stream->second.slot.is_revoked())
      end_with(stream, {Errc::overloaded, "too many watches on this node; resume later or at another node"});
  }
}

void Streams::end_with(Map::iterator stream, const Error& error) {
  stream->second.output.append(error_data(error) + "\n");
  flush(stream->first, stream->second);  // a client that is behind learns the reason when it reconnects
  end(stream);
}

void Streams::end(Map::iterator stream) {
  stream->second.slot = {};
  tell_watcher_(CloseWatch{stream->first});
  streams_.erase(stream);  // closes
  if (streams_.empty()) formatted_.clear();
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
      if (event.data.u64 == kInterruptId) end_revoked();
      const auto stream = streams_.find(event.data.u64);
      if (stream == streams_.end()) continue;  // ended meanwhile
      const bool has_gone = (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
      if (has_gone || !flush(stream->first, stream->second)) end(stream);
    }
    send_announcement();
  }
}

// ---- the present records

/// Returns the probe. It stays open during the scan for its news of progress, on which a stream shows that it
/// lives and is cut if it is stuck.
OpenWatch Streams::begin_scan(Stream& stream) {
  stream.phase = Phase::probing;
  stream.initial_bytes = UINT64_MAX;
  stream.scan = std::make_unique<InitialScan>(stream.connection->watch());
  append(stream, empty_event("reset"));
  return stream.scan->probe();
}

void Streams::run_scans() {
  std::unique_lock lock(mutex_);
  while (true) {
    scan_is_due_.wait(lock, [&] { return stopped_ || !due_scans_.empty(); });
    if (stopped_) return;
    const std::uint64_t number = due_scans_.pop();
    const auto due = streams_.find(number);
    if (due == streams_.end()) continue;
    due->second.is_scan_due = false;
    auto scan = std::move(due->second.scan);
    lock.unlock();
    const bool had_failed = scan->has_failed();
    const std::string events = scan->read_page(scan_);
    const bool has_failed = scan->has_failed();
    if (has_failed) std::this_thread::sleep_for(kRescanPause);
    lock.lock();
    take_page(number, std::move(scan), events);
    if (has_failed) probe_again(number, !had_failed);
  }
}

/// A shard may have gone down. Without this, each scan that needs it would hold the thread until its timeout.
/// Only a first failure includes the others, so that a scan that keeps failing does not starve them.
void Streams::probe_again(std::uint64_t failed, bool includes_others) {
  std::vector<std::uint64_t> scanning;
  for (const auto& [number, stream] : streams_) {
    if (stream.phase == Phase::scanning && (includes_others || number == failed)) scanning.push_back(number);
  }
  for (const std::uint64_t number : scanning) {
    const auto stream = streams_.find(number);
    stream->second.phase = Phase::probing;
    stream->second.is_scan_due = false;
    replace_watch(stream, stream->second.scan->probe());
  }
}

void Streams::take_page(std::uint64_t number, std::unique_ptr<InitialScan> scan, const std::string& events) {
  end_forbidden();
  auto found = streams_.find(number);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  stream.output.append(events);
  stream.scan_fails = scan->has_failed();
  if (scan->is_done()) {
    stream.phase = Phase::catching_up;
    stream.at.clear();
    found = replace_watch(found, scan->watch());
  } else {
    stream.scan = std::move(scan);
  }
  send(found);
}

/// After a gap, the client's copy is replaced.
void Streams::restart(Map::iterator stream) { send(replace_watch(stream, begin_scan(stream->second))); }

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
  if (!formatted_.empty() && formatted_for_.expired()) formatted_.clear();
  const auto found = streams_.find(news.watch);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  if (stream.phase == Phase::identifying) return identify(found, news);
  if (stream.phase == Phase::probing && news.kind == WatchNews::Kind::opened) {
    stream.phase = Phase::scanning;
    return send(found);
  }
  const bool is_probe = stream.phase == Phase::probing || stream.phase == Phase::scanning;
  if (is_probe && news.kind != WatchNews::Kind::progress) return;
  const WatchAsked& asked = *stream.connection->watch();
  stream.untaken += news.bytes;
  // It may have taken some: the system says so only when much of its buffer is free.
  if (news.kind == WatchNews::Kind::progress && stream.waits && !flush(found->first, stream))
    return end(found);
  if (!news.positions.empty()) stream.at = news.positions;
  switch (news.kind) {
    case WatchNews::Kind::opened:
      stream.phase = Phase::opened;
      append(stream, empty_event(asked.initial ? "synced" : asked.opening));
      stream.initial_bytes = std::min<std::uint64_t>(stream.initial_bytes, stream.sent_bytes + stream.output.size());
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
  send(found);
}

/// A stream that began at an isolated node stays, or its client could reconnect for ever. So does one that has
/// no resume token yet.
void Streams::send_heartbeat(Map::iterator found, std::string_view unreachable) {
  const std::uint64_t number = found->first;
  Stream& stream = found->second;
  const bool is_isolated = unreachable.starts_with(kUnreachableKeepers);
  const bool is_cut_off = is_isolated && unreachable != kUnreachableKeepers;
  const bool ends = is_cut_off && stream.had_keepers && !stream.is_starting();
  stream.had_keepers = stream.had_keepers || !is_isolated;
  if (unreachable.empty() && stream.scan_fails) unreachable = kUnreachableRecords;
  append(stream, unreachable.empty() ? ":\n" : ":\nunreachable: " + std::string(unreachable) + "\n");
  send(found);
  if (const auto left = streams_.find(number); ends && left != streams_.end()) end(left);
}

/// May end any stream.
void Streams::send(Map::iterator found) {
  Stream& stream = found->second;
  if (!stream.waits && !flush(found->first, stream)) return end(found);
  stream.unread.set(stream.output.own_size());
  while (has_too_much_unread()) shed_unread();
}

bool Streams::has_too_much_unread() const {
  const std::uint64_t used = unread_->used();
  return used > unread_->limit() && (used > spared_bytes_ || Clock::now() >= spared_until_);
}

/// Ends the newest stream of the sender with the most unread output. Streams that still move come last,
/// because one large value can make a healthy client the largest holder. The client resumes from its last
/// complete group. A sole holder is spared while it moves, or a group above the limit would never arrive.
void Streams::shed_unread() {
  const auto long_ago = Clock::now() - kStalledStreamTime;
  std::unordered_map<SenderId, std::uint64_t> unread_of;  // a shared event counts for each stream
  for (const auto& [number, stream] : streams_) unread_of[stream.unread.sender()] += stream.output.size();
  std::size_t holders = 0;
  auto victim = streams_.end();
  std::tuple<bool, std::uint64_t, std::uint64_t> highest;
  for (auto at = streams_.begin(); at != streams_.end(); ++at) {
    const Stream& stream = at->second;
    if (!stream.unread) continue;
    ++holders;
    const std::tuple rank(stream.moved < long_ago, unread_of[stream.unread.sender()], stream.arrival);
    if (rank < highest) continue;
    highest = rank;
    victim = at;
  }
  DKV_ASSERT(victim != streams_.end());
  if (holders == 1 && victim->second.moved >= long_ago) {
    spared_bytes_ = unread_->used();
    spared_until_ = victim->second.moved + kStalledStreamTime;
    return;
  }
  unread_->note_refusal();
  end(victim);
}

void Streams::announce(const Topology& topology) {
  const std::lock_guard lock(announcement_mutex_);
  if (std::exchange(announced_layout_, topology.layout) == topology.layout) return;
  announcement_ += "cluster: " + cluster_json(topology) + "\n";
  interrupt();
}

void Streams::send_announcement() {
  std::unique_lock lock(announcement_mutex_);
  const std::string lines = std::exchange(announcement_, {});
  lock.unlock();
  if (lines.empty()) return;
  for (auto at = streams_.begin(); at != streams_.end();) {
    const auto stream = at++;
    stream->second.output.append(lines);
    if (!stream->second.waits && !flush(stream->first, stream->second)) end(stream);
  }
}

/// An event, or a comment, with the place after it. Before the watch has begun everywhere it has none.
void Streams::append(Stream& stream, std::string_view lines) {
  if (stream.phase != Phase::opened)
    return append_event(stream.output, lines, stream.is_starting() ? "" : kResetToken);
  if (mark_.empty()) {
    if (const auto mark = token_mark(identity_())) mark_ = ',' + to_string(ShardPositions{{kTokenMarkShard, *mark}});
  }
  append_event(stream.output, lines, to_string(stream.at) + mark_);
}

void Streams::append_events(Stream& stream, const WatchNews& news) {
  for (const WatchedEvent& event : news.events) {
    place(stream.at, news.shard) = event.position;
    stream.output.append(data_of(news, event, stream.keys_only), unread_, stream.unread.sender());
    append(stream, event_data_end(&event != &news.events.back()));
  }
}

/// Made once for all who are told of it.
const Streams::Text& Streams::data_of(const WatchNews& news, const WatchedEvent& event, bool keys_only) {
  if (formatted_for_.lock() != news.owner) {
    formatted_.clear();
    formatted_for_ = news.owner;
  }
  Text& lines = formatted_[event.position.seq.value * 2 + (keys_only ? 1 : 0)];
  if (!lines) lines = std::make_shared<EventText>(EventText{event_data_start(event, keys_only)});
  return lines;
}

/// False: the client is gone.
bool Streams::flush(std::uint64_t number, Stream& stream) {
  while (stream.output.size() != 0) {
    const auto sent = stream.connection->transport().send(stream.output.front());
    if (sent.status == Transport::Status::closed) return false;
    if (sent.status != Transport::Status::done) {
      if (!stream.waits) stream.moved = Clock::now();
      want_output(number, stream, true);
      return true;
    }
    stream.output.consume(sent.bytes);
    stream.sent_bytes += sent.bytes;
    stream.moved = Clock::now();
  }
  want_output(number, stream, false);
  stream.unread.release();
  if (stream.untaken >= kToldBytes) tell_watcher_(WatchTaken{number, std::exchange(stream.untaken, 0)});
  if (stream.phase == Phase::scanning && stream.scan && !std::exchange(stream.is_scan_due, true)) {
    due_scans_.push(stream.unread.sender(), number);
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
  if (!stream.waits) return false;
  const auto silence = Clock::now() - stream.moved;
  if (silence <= timeouts_.resumable) return false;
  int queued = 0;  // the kernel may drop these bytes after a close
  ::ioctl(stream.connection->fd(), SIOCOUTQ, &queued);
  const std::uint64_t received = stream.sent_bytes - std::min(stream.sent_bytes, static_cast<std::uint64_t>(queued));
  return received >= stream.initial_bytes || silence > timeouts_.initial;
}

}  // namespace dkv::http
