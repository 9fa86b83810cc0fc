// Reads a range of keys as of one moment, with only a read grant and the shards that hold the range.
// ../../recovery/backup/reading.md explains why the result is one moment.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/client/client.hpp"
#include "gateway/client/watch.hpp"
#include "gateway/recovery/backup/scratch.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

/// The longest prefix that all keys of the range have.
std::string shared_prefix_of(const ScanOptions& range);

class RangeSnapshot {
 public:
  /// Appends the output for a record, which arrived at the Unix time `read_ms`.
  using Format = std::function<void(std::string& out, const rpc::ScanItem&, std::uint64_t read_ms)>;

  /// `client` and `options` must outlive it. An empty `scratch_folder` selects the default. The keys that
  /// `queues` spares are visited too, but may be of any moment, so that a busy queue is no obstacle.
  RangeSnapshot(Client& client, const GlobalOptions& options, ScanOptions range, QueueRule queues,
                std::string scratch_folder, Format format);

  /// Call it once. Errors: aborted if it has found no moment, with the reason; disk_full if a large range
  /// changes and has no temporary space; those of a scan.
  Result<void> take();
  /// After take(), visits the output of each record in key order. Keys with a lease go to `leased` instead.
  /// Without temporary space it scans again, and may then fail like take().
  Result<void> for_each(KeyGroup& leased, const backup::Scratch::Visitor& visit);

 private:
  enum class State : char { deleted, present, leased };
  struct Entry {
    rpc::ScanItem item;
    State state = State::present;
    std::uint64_t read_ms = unix_time_ms();
  };
  using Entries = std::vector<Entry>;

  Result<Session> read_positions();
  Result<bool> read_atomically();
  Result<void> scan_and_follow(const std::function<Result<void>(const Entries&)>& take_page);
  Result<Entries> read_page(ScanOptions& next);
  Result<void> await_transactions();
  Result<bool> catch_up();
  Result<void> require_no_change();
  bool has_reached(const Session& end) const;
  Result<std::optional<WatchEvent>> next_event(std::chrono::milliseconds wait);
  bool is_change(const WatchEvent& event) const;
  static Entry entry_of(WatchEvent change);
  Result<void> count_change();
  Result<bool> mark_leases(Entries& entries);
  Result<bool> apply(Entries changes);
  Result<void> encode(const Entries& entries, const backup::Scratch::Visitor& visit) const;
  Result<void> store(const Entries& entries);

  Client& client_;
  const GlobalOptions& options_;
  ScanOptions range_;
  QueueRule queues_;
  std::string scratch_folder_;
  Format format_;
  std::chrono::milliseconds patience_ = options_.timeout.value_or(kDefaultTimeout);

  backup::MemoryScratch memory_;
  std::unique_ptr<backup::Scratch> disk_;  // replaces `memory_` once that is full
  std::optional<Error> lacks_space_;       // why neither has the records
  std::uint64_t stored_bytes_ = 0;
  std::uint64_t most_disk_bytes_ = 0;  // leaves space for a node on the same disk

  Session start_;               // the shards' positions before the scan
  std::string start_place_;     // the same as a resume token
  Session last_end_;            // and at the last catch_up()
  std::optional<Watch> watch_;  // from `start_` on, once a shard has written anything
  bool is_in_group_ = false;    // the watch has returned a part of a transaction
  bool events_have_ttls_ = true;
  std::uint64_t changes_ = 0;  // since the last catch_up()
};

}  // namespace dkv::cli
