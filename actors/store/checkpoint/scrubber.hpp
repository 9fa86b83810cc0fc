// Reads a whole store in small steps, to find damage before a client does. It is part of the checkpoint
// actor. A background pass is slow and resumes after a restart. A requested pass runs at full speed.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "actors/runtime/actor.hpp"
#include "actors/store/store.hpp"

namespace dkv {

/// What the scrubs of a node's shards share.
struct ScrubTurns {
  /// A step holds a whole value in memory, so only one runs at a time.
  std::mutex step;
  /// When the next step of a background pass may start. Guarded by `step`.
  TimePoint next_step_at{};
};

struct ScrubOptions {
  /// From the end of one background pass to the start of the next. Zero: there are none.
  Duration interval{};
  /// Of all background passes of a node together.
  std::uint64_t bytes_per_second = std::uint64_t{8} << 20;
  std::shared_ptr<ScrubTurns> turns = std::make_shared<ScrubTurns>();
  /// Converts a TimePoint to Unix time.
  Duration unix_time_at_zero{};
};

class Scrubber {
 public:
  /// `store` must outlive it.
  Scrubber(Address member, Store& store, ScrubOptions options, std::shared_ptr<ShardMeasures> measures);
  /// Saves the progress of a background pass.
  ~Scrubber();
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  void on_start(TimePoint now);
  /// See ScrubStore.
  void on_request(std::uint64_t token);
  /// Takes one step if one is due. Call it at the end of each turn.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const { return due_at_; }

 private:
  struct Request {
    std::uint64_t token = 0;
    std::string resume_at;
  };

  std::uint64_t unix_ms(TimePoint now) const;
  TimePoint reserve_step(TimePoint now, std::uint64_t bytes) const;
  void complete(TimePoint now, Effects& out);
  void save(TimePoint now);

  Address member_;
  Store& store_;
  ScrubOptions options_;
  std::shared_ptr<ShardMeasures> measures_;
  ScrubProgress progress_;
  bool has_unsaved_progress_ = false;
  TimePoint saved_at_{};
  std::optional<Request> request_;
  TimePoint due_at_ = kNever;
};

}  // namespace dkv
