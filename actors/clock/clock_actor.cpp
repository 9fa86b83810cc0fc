#include "actors/clock/clock_actor.hpp"

#include <algorithm>

namespace dkv {

namespace {
constexpr Duration kInterval = 1s;
constexpr Duration kGuessingInterval = 100ms;
/// An answer that took longer says too little.
constexpr Duration kLongestWay = 1s;
/// Two machines' clocks may each be off by 1%, so they differ by at most this part of an interval.
constexpr int kDriftDivisor = 50;

std::uint64_t in_ms(TimePoint now) { return dkv::in_ms(now.time_since_epoch()); }
}  // namespace

ClockActor::ClockActor(Address self, std::shared_ptr<ShardClock> clock, const ShardInfo& shard,
                       std::uint64_t process, std::shared_ptr<ShardMeasures> measures)
    : self_(self), clock_(std::move(clock)), process_(process), measures_(std::move(measures)) {
  learn(shard);
}

void ClockActor::learn(const ShardInfo& shard) {
  primary_ = shard.primary;
  others_ = shard.replicas;
  others_.push_back(shard.primary);
  std::erase(others_, self_.node);
}

void ClockActor::on_start(TimePoint now, Effects& out) {
  ask_at_ = now;
  out.send({self_.node, Role::registrar, {}}, Listen{});
}

void ClockActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  if (const auto* changed = std::get_if<TopologyChanged>(&envelope.message)) {
    if (const ShardInfo* shard = changed->topology->find_shard(self_.shard)) learn(*shard);
  } else if (const auto* request = std::get_if<peer::TimeRequest>(&envelope.message)) {
    if (!clock_->is_known()) return;
    out.send(envelope.from, peer::TimeReply{self_.shard, request->process, request->sent_ms,
                                            dkv::in_ms(clock_->at(now)), measures_->backed_up_ms.value()});
  } else if (const auto* reply = std::get_if<peer::TimeReply>(&envelope.message)) {
    handle(*reply, envelope.from.node, now);
  }
}

/// An answer counts from its arrival. So this clock may be late by the time that the answer took.
void ClockActor::handle(const peer::TimeReply& reply, NodeId from, TimePoint now) {
  if (reply.backed_up_ms > measures_->backed_up_ms.value()) measures_->backed_up_ms.set(reply.backed_up_ms);
  // One that was never asked for is from the future, and took very long.
  if (reply.process != process_ || in_ms(now) - reply.sent_ms > dkv::in_ms(kLongestWay)) return;
  if (from != primary_ && clock_->is_known()) return;
  const Duration told = std::chrono::milliseconds(reply.time_ms);
  Duration time = told;
  // A slow answer sets the clock back only as far as drift explains. If this node took over with a late
  // clock, its records would expire early on a successor with the right time.
  if (from == learned_from_) {
    const Duration round_trip = std::chrono::milliseconds(in_ms(now) - reply.sent_ms);
    time = std::clamp(clock_->at(now) - (now - learned_at_) / kDriftDivisor, told, told + round_trip);
  }
  clock_->learn(time, now);
  learned_from_ = from;
  learned_at_ = now;
}

void ClockActor::on_wake(TimePoint now, Effects& out) {
  const bool knows = clock_->is_known();
  ask_at_ = now + (knows ? kInterval : kGuessingInterval);
  for (const NodeId node : others_) {
    if (knows && node != primary_) continue;
    out.send({node, Role::clock, self_.shard}, peer::TimeRequest{self_.shard, process_, in_ms(now)});
  }
}

}  // namespace dkv
