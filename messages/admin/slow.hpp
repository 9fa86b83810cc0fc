// What a node reports of its slow and large requests, and of its slow disks and replicas. It is the body of
// an rpc reply of the type `slow`. messages/README.md has the format.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/result.hpp"

namespace dkv {

/// Where a request spends its time. The numbers are on the wire. gateway/docs/monitoring.md has them.
enum class Stage : std::uint8_t {
  queue,
  disk_read,
  lock,
  migration,
  session,
  transaction,
  sync,
  replica,
  throttle,
  lease,
  forwarded,
  timeout,
};
inline constexpr std::size_t kStages = static_cast<std::size_t>(Stage::timeout) + 1;
std::string_view name_of(Stage stage);

/// Longer keys are cut.
inline constexpr std::size_t kMaxSlowKeyBytes = 64;

struct SlowRequest {
  std::uint64_t time_ms = 0;  // Unix time of the reply
  std::string api{};          // http, rpc or internal
  std::string operation{};
  std::uint64_t operations = 0;
  std::string outcome{};
  std::string shard{};  // empty: unknown
  std::string key{};    // the first one; empty: none, or hidden
  std::string user{};
  std::string client{};
  std::uint64_t request_bytes = 0;
  std::uint64_t reply_bytes = 0;
  bool is_slow = false;
  bool is_large = false;
  std::array<std::uint64_t, kStages> stages_us{};
  std::string replica{};  // of Stage::replica

  std::uint64_t duration_us() const;
  bool operator==(const SlowRequest&) const = default;
};

/// A disk or a replica that has been slow for several seconds.
struct SlowCopy {
  std::string shard;
  std::string replica;  // empty: the reporting node's own disk
  std::uint64_t takes_ms = 0;
  bool operator==(const SlowCopy&) const = default;
};

struct SlowReport {
  std::uint64_t threshold_ms = 0;  // 0: off
  std::uint64_t large_bytes = 0;   // likewise
  std::uint64_t omitted = 0;       // requests over the rate limit, since the node started
  std::vector<SlowCopy> copies{};
  std::vector<SlowRequest> requests{};
  bool operator==(const SlowReport&) const = default;
};

std::string encode(const SlowReport& report);
/// Errors: internal.
Result<SlowReport> decode_slow_report(std::string_view bytes);

/// "0.4 ms", "402 ms".
std::string format_milliseconds(std::uint64_t us);
/// The stages that took a twentieth of the time or more, longest first: "replica pune 400 ms, sync 31 ms".
std::string describe_stages(const SlowRequest& request);

}  // namespace dkv
