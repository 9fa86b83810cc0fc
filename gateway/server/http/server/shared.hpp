// The limits, budgets and counters that the connections of one server share.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>

#include "actors/runtime/request_thread.hpp"
#include "actors/runtime/slow_log.hpp"
#include "gateway/common/queue/queue_totals.hpp"
#include "gateway/server/http/limits/connection_slots.hpp"
#include "gateway/server/http/limits/room_queue.hpp"
#include "gateway/server/http/limits/spool_folder.hpp"
#include "gateway/server/http/limits/wait_slots.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/server/scan_threads.hpp"
#include "gateway/server/http/server/tls_context.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::http {

using Clock = std::chrono::steady_clock;

/// What threads write often must lie so far from what other threads read.
inline constexpr std::size_t kCacheLineBytes = 64;

struct ConnectionLimits {
  HeadLimits head;
  std::chrono::milliseconds head_timeout{5'000};    // from a request's first byte to the end of its head
  std::chrono::milliseconds idle_timeout{620'000};  // between requests
  // Of each such time a body, or an answer, must move what it moves at the least rate.
  std::chrono::milliseconds transfer_timeout{10'000};
  std::size_t min_bytes_per_second = std::size_t{64} << 10;
  std::chrono::milliseconds drain_timeout{10'000};  // after a refusal: for the client to read it
  std::chrono::milliseconds scan_timeout{5'000};    // for a shard that is unavailable
  std::size_t max_connections = 10'000;
  std::size_t max_streams = 5'000;  // of them
  std::size_t drain_bytes = std::size_t{64} << 20;
};

struct Shared {
  ConnectionLimits limits;
  // A request that holds a reservation waits only for those further down, so no two wait for each other.
  alignas(kCacheLineBytes) Gate bodies;  // while they arrive and are acted upon
  Gate small_bodies;    // likewise up to kSmallBytes, so that they do not queue behind large ones
  Gate waiting_bodies;  // likewise with `wait`, which may last for an hour
  Gate scans;           // counts those that run, in place of bytes
  Gate answers;         // large ones, until they are sent
  Gate running;         // large values and transactions, while the cluster works on them
  SpoolFolder spools;
  SenderNames& senders;
  alignas(kCacheLineBytes) RoomQueue room;

  // Every request reads these.
  alignas(kCacheLineBytes) std::atomic<bool> stopping{false};  // answer what is there, then close
  AccessControl* access = nullptr;                             // only on a secure node
  SlowLog* slow_log = nullptr;
  std::uint64_t forwarding_bytes = 0;  // the limit of the coordinator's budget for writes, and for reads

  alignas(kCacheLineBytes) std::optional<TlsContext> tls{};  // only on a secure node
  std::atomic<std::size_t> open{0};                          // connections
  std::atomic<std::size_t> strangers{0};                     // of them: see Connection::is_stranger()
  std::atomic<std::size_t> call_streams{0};                  // likewise
  std::array<std::atomic<std::size_t>, kMaxRequestThreads> open_by_loop{};  // without event streams
  WaitSlots wait_slots{limits.max_connections, limits.max_streams};
  ConnectionSlots connection_slots{limits.max_connections};
  ScanThreads queue_scans{};
  jobs::QueueTotals queue_totals{};

  /// The limit, and the spare slots that are taken.
  std::size_t allowed_connections() const { return limits.max_connections + connection_slots.spare->used(); }
};

}  // namespace dkv::http
