// A key as a RangeSnapshot has read it, from a scan or from a watch.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>

#include "gateway/cli/wall_clock.hpp"
#include "gateway/client/client.hpp"
#include "gateway/client/watch.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

struct SnapshotEntry {
  enum class State : char { deleted, present, leased };

  /// Requires a put or a removal.
  static SnapshotEntry of(WatchEvent change);

  rpc::ScanItem item;
  State state = State::present;
  std::uint64_t read_ms = unix_time_ms();
};

enum class LeaseMarks : std::uint8_t {
  complete,
  incomplete,  // a key that may have had a lease is gone, so its entry may wrongly be `present`
};

/// Scans and watches do not report leases, so this reads the keys that may have one again, and sets their
/// state. It skips those that `queues` spares. Errors: those of the reads.
Result<LeaseMarks> mark_leases(Client& client, std::span<SnapshotEntry> entries, const QueueRule& queues,
                               std::chrono::milliseconds patience);

}  // namespace dkv::cli
