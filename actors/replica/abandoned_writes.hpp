// R29: before a replica discards writes that may have been acknowledged, it has the log actor copy them to a
// file. That is the log's tail, or the whole copy if the logs no longer show where the histories part.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "actors/replica/parting.hpp"
#include "actors/replica/replica_state.hpp"
#include "messages/condition.hpp"

namespace dkv {

class AbandonedWrites {
 public:
  enum class Part : std::uint8_t {
    all,
    foreign,                ///< only the records of other shards' slots
    foreign_and_unapplied,  ///< those, and the frames that are only in the log
  };
  /// What the replica is about to discard.
  struct Range {
    std::optional<Position> after;  // nothing: the whole copy
    Position head;
    Part part = Part::all;  // of the whole copy
    bool operator==(const Range&) const = default;
  };

  AbandonedWrites(ReplicaState& state, std::shared_ptr<Store> store)
      : state_(state), store_(std::move(store)) {}

  /// Whether `range` has acknowledged writes that are lost if the replica now follows the primary of `epoch`.
  /// Nothing until the topology has that epoch.
  std::optional<Truth> would_lose(const Range& range, Proof proof, Epoch epoch) const;
  /// Starts to set it aside. The log must not change while is_active(). False if that is not possible now.
  bool begin(const Range& range, bool is_precaution, TimePoint now);
  void handle(const WritesSetAside& message, TimePoint now);
  /// Sends the next step, if one is due.
  void end_turn(TimePoint now, Effects& out);

  /// When begin() may succeed again after a failure.
  TimePoint retry_at() const { return retry_at_; }
  bool is_active() const { return step_ != Step::idle; }
  /// Why the last attempt failed, and what to do. Empty if it did not.
  const Explanation& problem() const { return problem_; }

 private:
  enum class Step : std::uint8_t { idle, due, writing_records, finishing };

  std::optional<Truth> guess_loss(const Range& range, Epoch epoch) const;
  void send_records(TimePoint now, Effects& out);
  void fail(const std::string& cause, TimePoint now);

  ReplicaState& state_;
  std::shared_ptr<Store> store_;
  Step step_ = Step::idle;
  Range range_;
  bool is_kept_ = false;  // `range_` is in a file
  bool is_first_ = true;  // no step has been sent
  bool is_precaution_ = false;
  bool has_more_records_ = false;
  std::string next_key_;
  Position log_after_;
  DiskWait disk_;
  Explanation problem_;
  TimePoint retry_at_{};
};

}  // namespace dkv
