// Keeps one member's clock at the shard's time: asks who leads, every second, and, while this node only
// guesses, everybody who may know. Beside each member, on its thread.
#pragma once

#include <memory>
#include <vector>

#include "actors/clock/shard_clock.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/runtime/measures.hpp"

namespace dkv {

class ClockActor final : public Actor {
 public:
  /// `process`: different in every run: an answer to an earlier run counts for nothing.
  /// `measures`: has the time of the shard's last backup, which travels with the shard's time.
  ClockActor(Address self, std::shared_ptr<ShardClock> clock, const ShardInfo& shard, std::uint64_t process,
             std::shared_ptr<ShardMeasures> measures);

  void on_start(TimePoint now, Effects& out) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_wake(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override { return ask_at_; }

 private:
  void learn(const ShardInfo& shard);
  void handle(const peer::TimeReply& reply, NodeId from, TimePoint now);

  Address self_;
  std::shared_ptr<ShardClock> clock_;
  std::uint64_t process_;
  std::shared_ptr<ShardMeasures> measures_;
  std::vector<NodeId> others_;  // members of the shard
  NodeId primary_;
  TimePoint ask_at_ = kNever;
  NodeId learned_from_;  // the node of the last answer that counted
  TimePoint learned_at_{};
};

}  // namespace dkv
