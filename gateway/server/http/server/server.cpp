#include "gateway/server/http/server/server.hpp"

#include <algorithm>
#include <netinet/in.h>
#include <sys/socket.h>
#include <system_error>
#include <thread>
#include <vector>

#include "actors/runtime/tcp.hpp"
#include "gateway/server/http/api.hpp"
#include "gateway/server/http/server/event_loop.hpp"
#include "gateway/server/http/kv/streams.hpp"
#include "gateway/server/http/server/workers.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

/// Room for form fields around a value of the largest size.
constexpr std::size_t kBodySlackBytes = 4096;
/// Bodies and answers up to this size need not wait behind larger ones.
constexpr std::size_t kPassingBytes = std::size_t{2} << 20;
/// Spools take descriptors beyond those of the connections, which leave at least a fifth as many.
constexpr std::size_t kConnectionsPerSpool = 10;
/// For readiness, status and metrics: enough for a few load balancers and scrapers at once.
constexpr std::size_t kMonitorThreads = 8;
/// TLS handshakes get at most half of the processors, so that a flood of them leaves time for requests.
std::size_t handshake_threads() { return std::clamp(std::thread::hardware_concurrency() / 2, 1U, 8U); }
/// How often stop() looks whether all have been answered.
constexpr std::chrono::milliseconds kStopStep{1};

http::ConnectionLimits limits_of(const HttpServerOptions& options) {
  http::ConnectionLimits limits;
  limits.head.body_bytes = options.max_value_bytes + kBodySlackBytes;
  limits.head_timeout = options.head_timeout;
  limits.idle_timeout = options.idle_timeout;
  limits.transfer_timeout = options.transfer_timeout;
  limits.drain_timeout = options.transfer_timeout;
  limits.scan_timeout = options.call_timeout;
  limits.min_bytes_per_second = options.min_bytes_per_second;
  limits.drain_bytes = options.max_value_bytes * 4 + kBodySlackBytes;
  limits.max_connections = options.max_connections;
  limits.max_streams = options.max_streams;
  return limits;
}

http::Gate gate_of(const HttpServerOptions& options, MemoryUse use, std::size_t passing, std::string_view crowd) {
  const BudgetPtr& budget = options.budgets[use];
  return {budget, {.spare = overdraft_of(budget->limit()), .passing = passing, .crowd = crowd}};
}

/// Each scan keeps a processor busy, so more of them would only delay other requests. The remaining turns are
/// for senders that have none.
http::Gate scan_gate_of(const HttpServerOptions& options) {
  const std::size_t useful = std::min(options.cores + 1, options.max_scans * 3 / 4);
  const std::size_t limit = std::min(options.max_scans, std::max<std::size_t>(useful, 2));
  return {make_budget(limit), {.spare = options.max_scans - limit, .crowd = "scans are running"}};
}

std::uint16_t port_of(int listener) {
  sockaddr_storage name{};
  socklen_t size = sizeof name;
  ::getsockname(listener, reinterpret_cast<sockaddr*>(&name), &size);
  // Both families keep the port in the same place.
  return ntohs(reinterpret_cast<const sockaddr_in*>(&name)->sin_port);
}

}  // namespace

class HttpServer::Impl {
 public:
  Impl(HttpServerOptions options, Backend& backend)
      : options_(std::move(options)),
        backend_(backend),
        shared_{limits_of(options_),
                gate_of(options_, MemoryUse::http_bodies, kPassingBytes, "large bodies are being received"),
                gate_of(options_, MemoryUse::http_small_bodies, 0, "bodies are being received"),
                gate_of(options_, MemoryUse::http_waiting_bodies, kPassingBytes, "large puts are waiting"),
                scan_gate_of(options_),
                gate_of(options_, MemoryUse::http_answers, kPassingBytes, "large responses are being sent"),
                gate_of(options_, MemoryUse::http_running, 0, "large requests or transactions are running"),
                http::SpoolFolder(options_.spool_folder, options_.max_connections / kConnectionsPerSpool,
                                  [this] { report_stall(); }),
                options_.budgets.senders(),
                http::RoomQueue([this](std::size_t loop, http::RoomQueue::Turn turn) { give_turn(loop, std::move(turn)); },
                                [this] { report_stall(); })},
        api_({options_.node_name, options_.max_value_bytes, options_.call_timeout,
              options_.forwards,
              options_.allowed_origins, options_.own_host, options_.is_foreign, options_.access.get(),
              is_loopback_host(options_.host) || is_loopback_host(options_.own_host)},
             backend, shared_.answers) {
    DKV_ASSERT(options_.loops >= 1 && options_.loops <= kMaxRequestThreads);
    shared_.access = options_.access.get();
    shared_.slow_log = options_.slow_log.get();
    shared_.forwarding_bytes = options_.budgets[MemoryUse::cluster_writes]->limit();
  }

  ~Impl() {
    close();
    if (workers_) workers_->end();
    if (monitors_) monitors_->end();
    if (handshakes_) handshakes_->end();
    for (const auto& loop : loops_) loop->end();
    shared_.queue_scans.end();
  }

  Result<void> start() {
    if (options_.access) {
      if (auto loaded = shared_.tls.emplace(*options_.access).reload(); !loaded) return loaded;
    }
    auto listener = listen_on({options_.host, options_.port}, "http");
    if (!listener) return listener.error();
    port_ = port_of(listener->get());
    try {
      streams_ = std::make_unique<http::Streams>(
          shared_, options_.budgets[MemoryUse::http_streams],
          http::Streams::Timeouts{options_.watch_timeout, options_.initial_watch_timeout},
          [this](WatchCommand command) { backend_.tell_watcher(std::move(command)); },
          [this](const ScanOptions& page) { return backend_.scan(page); }, options_.identity);
      group_ = std::make_unique<http::LoopGroup>(options_.loops);
      while (loops_.size() < options_.loops) add_loop(loops_.empty() ? listener->release() : -1);
      workers_ = start_threads(options_.threads, http::ThreadKind::worker);
      monitors_ = start_threads(kMonitorThreads, http::ThreadKind::monitor);
      if (options_.access) {
        handshakes_ = std::make_unique<http::Workers>(
            handshake_threads(),
            [this](http::ConnectionPtr connection, bool) { shake_hands(std::move(connection)); });
      }
      streams_->start();
      for (const auto& loop : loops_) loop->start(open_batch());
    } catch (const std::system_error& error) {
      return Error{Errc::io_error, std::string("http: cannot start: ") + error.what()};
    }
    return {};
  }

  void close() {
    shared_.stopping = true;
    for (const auto& loop : loops_) loop->stop();
    if (streams_) streams_->stop();
  }

 private:
  friend class HttpServer;

  void add_loop(int listener) {
    const http::EventLoop::Options options{options_.max_connections, options_.call_timeout, options_.retry_time,
                                           options_.queue_timeout, options_.run_loop, options_.cores};
    loops_.push_back(std::make_unique<http::EventLoop>(
        loops_.size(), *group_, listener, shared_, options, api_, backend_,
        [this](http::ConnectionPtr connection, bool timed_out) {
          http::Workers& threads = threads_for(*connection);
          threads.add(std::move(connection), timed_out);
        }));
  }

  /// Null if the loop must do without.
  std::unique_ptr<http::SocketBatch> open_batch() {
    if (options_.min_io_batch == 0) io_uring_use_ = Error{Errc::unavailable, "it is turned off"};
    if (!io_uring_use_) return nullptr;
    auto batch = http::SocketBatch::open(options_.min_io_batch, options_.on_io_uring_closed);
    if (batch) return std::move(*batch);
    io_uring_use_ = batch.error();
    return nullptr;
  }

  void give_turn(std::size_t loop, http::RoomQueue::Turn turn) {
    group_->mailbox(loop).post([&](http::Mailbox::Mail& mail) { mail.turns.push_back(std::move(turn)); });
  }

  void report_stall() {
    for (std::size_t loop = 0; loop < group_->size(); ++loop)
      group_->mailbox(loop).post([](http::Mailbox::Mail& mail) { mail.is_room_stalled = true; });
  }

  void return_to_loop(http::ConnectionPtr connection, const http::Wait& wait) {
    if (wait.what == http::Wait::For::nothing) return;
    http::Mailbox& mailbox = group_->mailbox(connection->loop());
    mailbox.add(std::move(connection), wait);
  }

  std::unique_ptr<http::Workers> start_threads(std::size_t count, http::ThreadKind kind) {
    return std::make_unique<http::Workers>(count,
                                           [this, kind](http::ConnectionPtr connection, bool timed_out) {
                                             serve(kind, std::move(connection), timed_out);
                                           });
  }

  http::Workers& threads_for(const http::Connection& connection) {
    if (connection.is_in_handshake()) return *handshakes_;
    return connection.needed_thread() == http::ThreadKind::monitor ? *monitors_ : *workers_;
  }

  void shake_hands(http::ConnectionPtr connection) {
    const auto wait = connection->shake_hands();
    return_to_loop(std::move(connection), wait);
  }

  void serve(http::ThreadKind kind, http::ConnectionPtr connection, bool timed_out) {
    http::Responder responder(api_, shared_, kind);
    const auto wait = connection->serve(responder, timed_out);
    if (wait.what == http::Wait::For::events) {
      streams_->add(std::move(connection));
    } else {
      return_to_loop(std::move(connection), wait);
    }
  }

  const HttpServerOptions options_;
  Backend& backend_;
  http::Shared shared_;
  http::Api api_;
  std::uint16_t port_ = 0;
  Result<void> io_uring_use_;
  std::unique_ptr<http::Streams> streams_;
  std::unique_ptr<http::LoopGroup> group_;
  std::vector<std::unique_ptr<http::EventLoop>> loops_;
  std::unique_ptr<http::Workers> workers_;
  std::unique_ptr<http::Workers> monitors_;
  std::unique_ptr<http::Workers> handshakes_;  // on a secure node
};

HttpServer::HttpServer(HttpServerOptions options, Backend& backend)
    : impl_(std::make_unique<Impl>(std::move(options), backend)) {}

HttpServer::~HttpServer() = default;

Result<void> HttpServer::start() { return impl_->start(); }

void HttpServer::stop() {
  impl_->close();
  const auto is_busy = [this] {
    return (!impl_->loops_.empty() && impl_->loops_.front()->is_listening()) || impl_->shared_.open > 0;
  };
  const auto end = http::Clock::now() + impl_->options_.stop_grace;
  while (is_busy() && http::Clock::now() < end) std::this_thread::sleep_for(kStopStep);
}

void HttpServer::tell(const WatchNews& news) {
  if (impl_->loops_.empty()) return;
  if (http::JobMoves::owns(news.watch)) return impl_->api_.job_moves().tell(news);
  if (!http::PrefixWaits::owns(news.watch)) return impl_->streams_->tell(news);
  impl_->loops_.at(http::PrefixWaits::loop_of(news.watch))->tell(news);
}

void HttpServer::announce(const Topology& topology) {
  impl_->api_.shard_names().saw_version(topology.version);
  if (impl_->streams_) impl_->streams_->announce(topology);
}

std::uint16_t HttpServer::port() const { return impl_->port_; }

const Result<void>& HttpServer::io_uring_use() const { return impl_->io_uring_use_; }

std::vector<HttpServer::Count> HttpServer::counts() const {
  const http::Shared& shared = impl_->shared_;
  return {{"http_scans", "running scans", shared.scans.budget()},
          {"http_watches", "HTTP watches", shared.wait_slots.budget_of_watches()},
          {"http_waits", "HTTP watches and waits", shared.wait_slots.budget_of_all()},
          {"http_spools", "bytes reserved for temporary files", shared.spools.bytes()}};
}

const jobs::QueueTotals& HttpServer::queue_totals() const { return impl_->shared_.queue_totals; }

HttpServer::Open HttpServer::open() const {
  return {impl_->shared_.open, impl_->shared_.wait_slots.watches(), impl_->shared_.wait_slots.waits(),
          impl_->shared_.call_streams};
}

}  // namespace dkv
