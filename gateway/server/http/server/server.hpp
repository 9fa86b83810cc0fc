// The HTTP door of a node: serves the API (gateway/docs/http.md) on one address, from a Backend.
//
// Keys and batches are served by event loops, without a thread for each (event_loop.hpp); others by
// threads, with cpp-httplib (httplib_server.hpp). Before both there is what it lacks: a strict head
// (head.hpp), and keys taken apart byte for byte (target.hpp). Bounded: connections, heads, bodies, the
// memory of large bodies and of large answers, every wait.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/flow/memory_plan.hpp"
#include "gateway/common/queue/queue_totals.hpp"
#include "gateway/server/coordinator/backend.hpp"
#include "messages/limits.hpp"
#include "topology/identity.hpp"
#include "topology/topology.hpp"

namespace dkv {

class AccessControl;
class HostedLoop;
class SlowLog;

struct HttpServerOptions {
  std::string host = "127.0.0.1";  // an address, or a name of this machine
  std::uint16_t port = 8080;       // 0: any free one
  std::string node_name;           // of this node, never redirected to
  std::size_t max_value_bytes = kMaxValueBytes;
  bool forwards = false;  // requests for other nodes' keys, where it would redirect
  /// Whether another cluster has taken over this HTTP endpoint. Optional; any thread; must not wait.
  std::function<bool(const std::string&)> is_foreign{};
  /// For the marks of resume tokens. Any thread; must not wait.
  std::function<ClusterIdentity()> identity = [] { return ClusterIdentity{}; };
  /// Whose pages may write and read, as pages.hpp has it; and the host that clients know this node by.
  std::vector<std::string> allowed_origins{};
  std::string own_host{};
  std::size_t loops = 1;     // one for each request thread, up to kMaxRequestThreads
  std::size_t cores = 1;     // that the process may use; the loops poll only if there are more than loops
  std::size_t threads = 64;  // for scans, administration, and large bodies and batches
  /// The fewest reads or sends for which a loop uses io_uring, if the system allows it. 0: never.
  std::size_t min_io_batch = 2;
  /// Gets the reason why a loop has stopped using io_uring. Optional; called on that loop's thread.
  std::function<void(const Error&)> on_io_uring_closed{};
  std::size_t max_scans = 16;  // at once
  std::size_t max_connections = 10'000;
  std::size_t max_streams = 5'000;  // of them
  /// For the temporary files of slow transfers. Empty: they keep their memory.
  std::string spool_folder{};

  /// For memory, or for a turn among the scans. Then the request gets 429.
  std::chrono::milliseconds queue_timeout{30'000};
  std::chrono::milliseconds call_timeout{5'000};  // for the backend's answer
  /// A call that is refused as overloaded is repeated for so long. The last attempt needs the rest of
  /// `call_timeout`, or its outcome would be unknown.
  std::chrono::milliseconds retry_time{4'000};
  /// From a request's first byte to the end of its head. A TLS handshake gets the same time.
  std::chrono::milliseconds head_timeout{5'000};
  /// Between requests. Longer than load balancers keep theirs, 60 to 600 s: if ours ended first, a request
  /// could come just then, and they would answer 502.
  std::chrono::milliseconds idle_timeout{620'000};
  // In each such time a body, or an answer, must move what it moves at min_bytes_per_second.
  std::chrono::milliseconds transfer_timeout{10'000};
  std::size_t min_bytes_per_second = std::size_t{64} << 10;
  /// A watch whose client takes nothing for so long is cut. The client can resume it.
  std::chrono::milliseconds watch_timeout{30'000};
  /// The same while it would have to start over. TCP reopens a full window only after thousands of small
  /// records, so a client that works on each of them looks stuck for minutes.
  std::chrono::milliseconds initial_watch_timeout = std::chrono::hours(1);
  std::chrono::milliseconds stop_grace{3'000};  // for requests in progress
  /// Enables TLS and bearer tokens, according to its mode. Null: the port is open.
  std::shared_ptr<AccessControl> access{};
  /// Runs an event loop on the backend's thread of this number, as ZmqWorld::host() does. Required.
  std::function<void(std::size_t thread, HostedLoop*)> run_loop{};
  std::shared_ptr<SlowLog> slow_log{};  // optional
  NodeBudgets budgets{};
};

class HttpServer {
 public:
  /// `backend` must outlive the server, and return no call once the server is destroyed.
  HttpServer(HttpServerOptions options, Backend& backend);
  /// stop() without its grace. Who still waits for a reply to a key or a batch is told that there is
  /// none; calls of the backend are waited for.
  ~HttpServer();

  /// Binds and serves; call it once. Errors: in_use when the address belongs to somebody else, bad_request
  /// for a host that is none or not this machine's, or for an unusable certificate, io_error for what the
  /// system lacks.
  Result<void> start();
  /// What a watch that this server has opened is told: from the watcher's thread, never waits.
  void tell(const WatchNews& news);
  /// Lets open watches follow the cluster. From any thread once start() has returned; never waits.
  void announce(const Topology& topology);
  /// Accepts nothing more, and closes every event stream. Other connections close after their next answer or
  /// a short silence. Returns when all have closed, or after `stop_grace`. Idempotent.
  void stop();
  /// The bound port; 0 before start().
  std::uint16_t port() const;
  /// Whether all loops use io_uring. The error's message says why not. Call start() first.
  const Result<void>& io_uring_use() const;
  struct Open {
    std::size_t connections = 0;
    std::size_t streams = 0;  // of them
    std::size_t waits = 0;    // likewise: requests with `wait`
    std::size_t call_streams = 0;  // likewise: GET /v1/stream
  };
  Open open() const;
  const jobs::QueueTotals& queue_totals() const;
  /// A budget that is not memory.
  struct Count {
    std::string_view name;  // in metrics
    std::string_view unit;
    BudgetPtr budget;
  };
  std::vector<Count> counts() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace dkv
