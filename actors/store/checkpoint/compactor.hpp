// Decides when a store is compacted, and runs the compaction in steps between checkpoints. It is part of the
// checkpoint actor, and also keeps the measures of the store's size up to date.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "actors/runtime/actor.hpp"
#include "actors/store/store_space.hpp"

namespace dkv {

struct CompactorOptions {
  std::string shard_name{};  // for log lines
  std::shared_ptr<ShardMeasures> measures = std::make_shared<ShardMeasures>();
  /// Shared by a node's shards, which compact one at a time: each counts on the same free disk space.
  std::shared_ptr<std::atomic<bool>> node_is_compacting = std::make_shared<std::atomic<bool>>(false);
};

class Compactor {
 public:
  /// `space` must outlive it.
  Compactor(Address member, StoreSpace& space, CompactorOptions options);
  /// Cancels a running compaction.
  ~Compactor();
  Compactor(const Compactor&) = delete;
  Compactor& operator=(const Compactor&) = delete;

  void on_start(TimePoint now);
  /// After each write to the store, also a failed one.
  void on_written(std::size_t bytes);
  void on_idle(TimePoint now);
  /// Leads to one CompactionEnded for the member.
  void on_request(TimePoint now);
  /// Sends a CompactionEnded with an estimate, at once.
  void estimate(Effects& out);
  /// Does what is due. Call it at the end of each turn.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const { return is_running_ ? TimePoint{} : due_at_; }

 private:
  void measure();
  void review_writes(TimePoint now);
  void review_dictionary(TimePoint now);
  bool is_wasteful(std::uint64_t least_unused_bytes) const;
  void begin(TimePoint now, Effects& out);
  void end(const std::optional<Error>& error, TimePoint now, Effects& out);

  Address member_;
  StoreSpace& space_;
  CompactorOptions options_;
  StoreSizes sizes_;
  std::uint64_t bytes_before_ = 0;
  std::uint64_t reviewed_bytes_ = UINT64_MAX;  // the live bytes that the dictionary is taken to suit
  std::size_t owed_steps_ = 0;
  TimePoint due_at_ = kNever;  // when to consider a compaction
  TimePoint retry_at_;         // after a failure, no automatic one before this
  Duration retry_delay_{};
  bool is_running_ = false;
  bool was_written_ = false;  // since the last tick
  bool is_idle_ = false;
  bool has_poor_dictionary_ = false;
  bool is_requested_ = false;
  bool runs_on_request_ = false;
};

}  // namespace dkv
