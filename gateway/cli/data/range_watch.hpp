// The changes in a range of keys since a start, and how far they have been read. It connects to the HTTP port
// only when it is first asked for an event, so a range whose shards are idle does not need that port.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "gateway/cli/global_options.hpp"
#include "gateway/client/client.hpp"
#include "gateway/client/watch.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

/// An `aborted` that gives the reason why changes are missing.
Error watch_has_failed(const std::string& why);

class RangeWatch {
 public:
  /// The first three must outlive it.
  RangeWatch(Client& client, const GlobalOptions& options, const ScanOptions& range, QueueRule queues);

  /// Call this first. It makes the present positions the start. Errors: those of a scan.
  Result<void> begin();
  const Session& start() const { return start_; }
  /// The newest event of each shard that can hold the range. Errors: those of a scan.
  Result<Session> read_positions();

  /// Nothing if no event has arrived within `wait`. Errors: aborted after a gap, a refusal, or no connection
  /// for patience(); those of reading the topology.
  Result<std::optional<WatchEvent>> next_event(std::chrono::milliseconds wait);
  /// Whether the event changes a key of the range, outside of the spared queues.
  bool is_change(const WatchEvent& event) const;
  /// Whether next_event() has returned only a part of a shard's transaction.
  bool is_in_transaction() const { return is_in_transaction_; }
  /// Whether next_event() has returned all events up to `end`, and only whole transactions.
  bool has_reached(const Session& end) const;
  /// How long the watch may fail to advance.
  std::chrono::milliseconds patience() const;

 private:
  Result<WatchOptions> watch_options();

  Client& client_;
  const GlobalOptions& options_;
  const ScanOptions& range_;
  QueueRule queues_;
  Session start_;
  std::string start_place_;  // the same as a resume token
  std::optional<Watch> watch_;
  bool is_in_transaction_ = false;
};

}  // namespace dkv::cli
