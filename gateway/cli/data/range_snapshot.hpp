// Reads a range of keys as of one moment, with only a read grant and the shards that hold the range.
// ../../recovery/backup/reading.md explains why the result is one moment.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/data/range_watch.hpp"
#include "gateway/cli/data/snapshot_entry.hpp"
#include "gateway/cli/data/snapshot_records.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/client/client.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

class RangeSnapshot {
 public:
  /// `client` and `options` must outlive it. An empty `scratch_folder` selects the default. The keys that
  /// `queues` spares are visited too, but may be of any moment, so that a busy queue is no obstacle.
  RangeSnapshot(Client& client, const GlobalOptions& options, ScanOptions range, QueueRule queues,
                std::string scratch_folder, SnapshotRecords::Format format);
  RangeSnapshot(const RangeSnapshot&) = delete;  // `watch_` refers to `range_`
  RangeSnapshot& operator=(const RangeSnapshot&) = delete;

  /// Call it once. Errors: aborted if it has found no moment, with the reason; disk_full if a large range
  /// changes and has no temporary space; those of a scan.
  Result<void> take();
  /// After take(), visits the output of each record in key order. Keys with a lease go to `leased` instead.
  /// Without temporary space it scans again, and may then fail like take().
  Result<void> for_each(KeyGroup& leased, const SnapshotRecords::Visitor& visit);

 private:
  using Entries = std::vector<SnapshotEntry>;

  /// What a change in the range leads to.
  enum class Mode : std::uint8_t {
    applying,       // it is applied to the records
    without_ttls,   // `aborted`: the cluster's events are too old to have TTLs
    without_space,  // `space_error_`: no records are stored, and for_each() scans again
  };
  enum class Outcome : std::uint8_t { one_moment, no_moment };
  enum class Layout : std::uint8_t { one_shard, several_shards, changed };

  /// One attempt to bring the records up to date.
  struct Round {
    /// Whether the change came after `end`. False if the layout has changed, because its shard is then
    /// unknown.
    bool ends_before(const WatchEvent& change) const;

    Session end;
    TopologyPtr topology;
    Layout layout = Layout::changed;  // since the previous round
    LeaseMarks leases = LeaseMarks::complete;
    Entries later{};  // the changes after `end` that the watch has returned
  };

  Result<Outcome> read_atomically();
  Result<void> scan_and_follow(const std::function<Result<void>(const Entries&)>& take_page);
  Result<Entries> read_page(ScanOptions& next);
  Result<void> add_arrived_changes(Entries& entries);
  Result<void> find_moment();
  Result<void> await_transactions();
  Result<void> require_no_change();
  Result<Outcome> catch_up();
  Result<Round> begin_round();
  Result<void> follow_to_end(Round& round);
  Result<void> count_change();
  Result<void> apply(Entries changes, Round& round);

  Client& client_;
  const ScanOptions range_;
  const QueueRule queues_;
  const std::chrono::milliseconds patience_;
  SnapshotRecords records_;
  RangeWatch watch_;

  Mode mode_ = Mode::applying;
  Error space_error_;
  Session last_end_;           // of the latest round; at first, the watch's start
  std::uint64_t changes_ = 0;  // in this round. The first one includes the scan
};

}  // namespace dkv::cli
