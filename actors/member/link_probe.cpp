#include "actors/member/link_probe.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv {

namespace {
// Bounds what an idle node costs in a large cluster.
constexpr std::size_t kMaxProbedNodes = 16;
constexpr Duration kLargeProbeInterval = 1s;
// With this pause, a link that loses 3% of its packets keeps the probes waiting for a quarter of the time.
constexpr Duration kDoubtfulProbePause = 20ms;
constexpr Duration kRefusedProbePause = 3s;
// TCP waits at least 200 ms before it repeats a single packet.
constexpr Duration kLeastProbeDelay = 150ms;
// Only the sender sees a retransmission, so some lost answers leave no trace here.
constexpr Duration kPacketLossMemory = 10s;
}  // namespace

std::vector<NodeId> nodes_to_probe(const Topology& topology, NodeId self) {
  std::vector<NodeId> nodes;
  const auto add = [&](NodeId node) {
    if (node != self && nodes.size() < kMaxProbedNodes && !contains(nodes, node)) nodes.push_back(node);
  };
  for (const ShardInfo& shard : topology.shards) {
    if (topology.change == 0 || !is_member(shard, self)) continue;
    add(shard.primary);
    std::ranges::for_each(shard.replicas, add);
  }
  return nodes;
}

bool LinkProbe::begin(TimePoint now) {
  is_waiting_ = true;
  sent_at_ = now;
  due_at_ = now + kTimeout;
  if (is_large_) large_due_at_ = now + kLargeProbeInterval;
  return is_large_;
}

void LinkProbe::on_answer(bool was_resent, TimePoint now) {
  if (is_late(now)) {
    // TCP may repeat the end of a large probe only because the receiver is slow to read it.
    if (was_resent && !is_large_) loses_packets_until_ = now + kPacketLossMemory;
    verdicts_.note_doubt(node_, now);
    if (now < loses_packets_until_)
      verdicts_.note_wait(node_, NodeVerdicts::Wait::lost_packet, now - sent_at_, now);
  }
  if (is_large_) {
    verdicts_.note_large_probe_passed(node_, now);
  } else {
    usual_ = now - sent_at_;
    if (now >= large_due_at_) return schedule(now, true);
  }
  schedule(verdicts_.is_in_doubt(node_, now) ? now + kDoubtfulProbePause : large_due_at_, false);
}

void LinkProbe::on_timeout(bool is_connected, TimePoint now) {
  if (!is_connected) {
    verdicts_.note_wait(node_, NodeVerdicts::Wait::connection, now - sent_at_, now);
  } else if (is_large_ && is_late(now)) {
    verdicts_.note_wait(node_, NodeVerdicts::Wait::large_packet, now - sent_at_, now);
  }
  usual_ = kTimeout;  // the next one includes a handshake
  schedule(now, false);
}

void LinkProbe::on_refused(TimePoint now) { schedule(now + kRefusedProbePause, false); }

bool LinkProbe::is_late(TimePoint now) const { return now - sent_at_ > kLeastProbeDelay + 4 * usual_; }

void LinkProbe::schedule(TimePoint at, bool is_large) {
  is_waiting_ = false;
  is_large_ = is_large;
  due_at_ = at;
}

}  // namespace dkv
