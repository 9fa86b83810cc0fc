#include "actors/member/node_verdicts.hpp"

#include <algorithm>

#include "actors/primary/store_time.hpp"

namespace dkv {

namespace {
// Above TCP's first retransmission, so that one lost packet drops no replica.
constexpr Duration kLeastStall = 250ms;
// By then the lease or the primary's patience decides.
constexpr Duration kLongestStall = 2s;
// Checkpoints follow the writes by seconds, and delay syncs.
constexpr Duration kLoadHalfLife = 2s;
// A timer that is so late shows that this node is short of CPU. It notices only some of its own pauses, so it
// remembers one for as long as a WaitShare remembers those of another node.
constexpr Duration kStarvedTimer = 100ms;
constexpr Duration kStarvationMemory = 15s;

// Waits without a break lead to a verdict after this time, on a calm node. That is a share of 24%.
constexpr Duration kWaitForVerdict = 1375ms;
// After the last wait. Long enough for every shard of the node to act.
constexpr Duration kVerdictLifetime = 3s;
constexpr Duration kStallVerdictLifetime = 1s;
constexpr Duration kFullVerdictLifetime = 1s;
constexpr Duration kHeardLifetime = 1s;
// Two links that are bad within this time have a common cause.
constexpr Duration kLinkWindow = 10s;
// A bad link to a node that has since been down is presumed to stay bad for so long.
constexpr Duration kUntestedLinkMemory = 10min;

constexpr Duration kLateRead = 300ms;
// Plus the stall limit. If the nodes share the disk, the others have reported a late read by then.
constexpr Duration kHungRead = 1500ms;
}  // namespace

void NodeVerdicts::note_load(std::uint64_t bytes, TimePoint now) {
  if (now - halved_at_.load() >= kLoadHalfLife) halve_load(now);
  if (bytes != 0) recent_bytes_ += bytes;
}

void NodeVerdicts::halve_load(TimePoint now) {
  const std::lock_guard lock(mutex_);
  const auto halvings = std::min<Duration::rep>((now - halved_at_.load()) / kLoadHalfLife, 62);
  if (halvings <= 0) return;  // another thread has just done it
  const std::uint64_t bytes = recent_bytes_;
  recent_bytes_ -= bytes - (bytes >> halvings);
  recent_peak_ = recent_peak_.load() / (Duration::rep{1} << halvings);
  halved_at_ = now;
}

void NodeVerdicts::note_usual(Duration time) {
  if (time <= recent_peak_.load()) return;
  const std::lock_guard lock(mutex_);
  recent_peak_ = std::max(recent_peak_.load(), time);
}

void NodeVerdicts::note_late_timer(Duration delay, TimePoint now) {
  note_usual(delay);
  if (delay >= kStarvedTimer) starved_until_ = now + kStarvationMemory;
}

Duration NodeVerdicts::stall_limit() const {
  const Duration usual = std::max(kLeastStall, 4 * recent_peak_.load());
  return std::min(usual + time_to_store(recent_bytes_), kLongestStall);
}

void NodeVerdicts::note_wait(NodeId node, Wait kind, Duration wait, TimePoint now) {
  note_load(0, now);  // a node without primaries must forget its load too
  const std::lock_guard lock(mutex_);
  Node& known = nodes_[node];
  // A busy machine is not a sick one, and a busy link loses packets.
  const auto scaled = [](Duration limit) { return kWaitForVerdict * (limit / 1ms) / (kLeastStall / 1ms); };
  const Duration link_limit = std::min(kLeastStall + time_to_store(recent_bytes_), kLongestStall);
  if (kind == Wait::lost_packet &&
      now >= known.link.bad_until) {  // the other links show which end is at fault
    for (auto& [other, record] : nodes_) record.doubted_until = now + kVerdictLifetime;
  }
  if (kind == Wait::large_packet) known.failing_since = std::min(known.failing_since, now);
  if (kind == Wait::disk) known.disk_blamed_until = now + kVerdictLifetime;
  // A wait without a known cause may come from the same shortage of CPU.
  const bool may_be_starved = kind == Wait::copy && now < starved_until_.load();
  const Duration write_limit = std::max(stall_limit(), may_be_starved ? 2 * kLeastStall : Duration{});
  if (kind == Wait::copy || kind == Wait::disk || kind == Wait::lost_packet)
    charge(known.writes, wait, scaled(write_limit), now);
  if (kind == Wait::lost_packet || kind == Wait::large_packet)
    charge(known.link, wait, scaled(link_limit), now);
  if (kind == Wait::connection && now < known.runs_until) charge(known.port, wait, kWaitForVerdict, now);
}

/// Half of the share that starts a verdict keeps it.
void NodeVerdicts::charge(Score& score, Duration wait, Duration enough, TimePoint now) {
  score.share.add(wait, now);
  const bool was_bad = score.bad_until != TimePoint{} && now - wait < score.bad_until;
  if (score.share.at(now) >= WaitShare::after(enough) / (was_bad ? 2 : 1))
    score.bad_until = verdict_until(now + kVerdictLifetime);
}

void NodeVerdicts::note_stall(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].stalled_until = verdict_until(now + kStallVerdictLifetime);
}

void NodeVerdicts::end_stall(NodeId node) {
  const std::lock_guard lock(mutex_);
  nodes_[node].stalled_until = {};
}

void NodeVerdicts::note_heard(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].runs_until = now + kHeardLifetime;
}

void NodeVerdicts::note_large_probe_passed(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].passed_at = now;
  nodes_[node].failing_since = kNever;
}

void NodeVerdicts::note_doubt(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].doubted_until = now + kVerdictLifetime;
}

void NodeVerdicts::note_full(NodeId node, TimePoint now) {
  const std::lock_guard lock(mutex_);
  nodes_[node].full_until = now + kFullVerdictLifetime;
}

void NodeVerdicts::note_space(std::uint64_t disk_bytes, std::uint64_t free_bytes) {
  const std::lock_guard lock(mutex_);
  space_ = {disk_bytes, free_bytes};
}

TimePoint NodeVerdicts::verdict_until(TimePoint end) {
  verdicts_end_at_ = std::max(verdicts_end_at_.load(), end);
  return end;
}

// ---- questions

NodeVerdicts::Node NodeVerdicts::record_of(NodeId node) const {
  const std::lock_guard lock(mutex_);
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? Node{} : found->second;
}

bool NodeVerdicts::is_in_doubt(NodeId node, TimePoint now) const {
  return now < record_of(node).doubted_until;
}

bool NodeVerdicts::is_slow(NodeId node, TimePoint now) const {
  return may_hold_verdict(now) && now < record_of(node).writes.bad_until;
}

bool NodeVerdicts::is_stalled(NodeId node, TimePoint now) const {
  return may_hold_verdict(now) && now < record_of(node).stalled_until;
}

bool NodeVerdicts::is_hard_to_reach(NodeId node, TimePoint now) const {
  if (!may_hold_verdict(now)) return false;
  const Node known = record_of(node);
  return now < known.link.bad_until || now < known.port.bad_until;
}

bool NodeVerdicts::Node::had_bad_link(TimePoint now) const {
  if (link.bad_until == TimePoint{}) return false;
  const TimePoint bad_at = link.bad_until - kVerdictLifetime;
  return now - bad_at < (passed_at < bad_at ? kUntestedLinkMemory : kLinkWindow);
}

bool NodeVerdicts::had_bad_link(NodeId node, TimePoint now) const {
  return record_of(node).had_bad_link(now);
}

std::optional<double> NodeVerdicts::own_network_share(TimePoint now) const {
  unsigned bad = 0;
  unsigned good = 0;
  std::optional<double> worst;
  for (const auto& [node, known] : nodes_) {
    if (known.had_bad_link(now)) {
      ++bad;
    } else if (known.passed_at != TimePoint{} && now - known.passed_at < kLinkWindow) {
      ++good;
    }
    if (now < known.link.bad_until) worst = std::max(worst.value_or(0), known.link.share.at(now));
  }
  return bad >= 2 && bad > good ? worst : std::nullopt;
}

bool NodeVerdicts::is_own_network_bad(TimePoint now) const {
  if (!may_hold_verdict(now)) return false;
  const std::lock_guard lock(mutex_);
  return own_network_share(now).has_value();
}

NodeVerdicts::Blame NodeVerdicts::blame_for_link(NodeId node) const {
  const TimePoint failing_since = record_of(node).failing_since;
  const std::lock_guard lock(mutex_);
  TimePoint cleared_at{};  // this end was sound then
  for (const auto& [other, known] : nodes_) cleared_at = std::max(cleared_at, known.passed_at);
  if (failing_since < cleared_at) return Blame::other_end;
  const auto failing = std::ranges::count_if(nodes_, [&](const auto& one) {
    return one.second.failing_since != kNever && one.second.failing_since >= cleared_at;
  });
  if (failing == 0) return Blame::neither;
  return failing == 1 ? Blame::either : Blame::this_end;
}

bool NodeVerdicts::is_read_late(TimePoint now) const { return now - kLateRead >= reading_since_.load(); }

bool NodeVerdicts::is_read_hung(TimePoint now) const {
  return is_read_late(now) && now - kHungRead - stall_limit() >= reading_since_.load();
}

NodeHealth NodeVerdicts::report(NodeId self, TimePoint now) const {
  const std::lock_guard lock(mutex_);
  NodeHealth health = space_;
  // The first verdict on a node is the one that explains the others.
  const auto add = [&](NodeId node, Ailment ailment, double share) {
    auto& all = health.verdicts;
    if (all.size() < kMaxNodeVerdicts && std::ranges::count(all, node, &NodeVerdict::node) == 0)
      all.push_back({node, ailment, static_cast<std::uint64_t>(100 * share)});
  };
  const auto add_if_bad = [&](NodeId node, Ailment ailment, const Score& score) {
    if (now < score.bad_until) add(node, ailment, score.share.at(now));
  };
  if (is_read_hung(now)) add(self, Ailment::hung_disk, 1);
  if (const auto share = own_network_share(now)) {
    add(self, Ailment::bad_link, *share);
    return health;  // it cannot judge the others
  }
  for (const auto& [node, known] : nodes_) {
    add_if_bad(node, Ailment::closed_rpc, known.port);
    add_if_bad(node, Ailment::bad_link, known.link);
    add_if_bad(node, now < known.disk_blamed_until ? Ailment::slow_disk : Ailment::slow, known.writes);
  }
  return health;
}

Fitness NodeVerdicts::fitness(NodeId node, const NodeHealth* reported, TimePoint now) const {
  if (is_sick(node, now) || is_hard_to_reach(node, now)) return Fitness::sick;
  if (reported == nullptr) return Fitness::doubtful;
  return std::ranges::count(reported->verdicts, node, &NodeVerdict::node) != 0 ? Fitness::sick
                                                                               : Fitness::sound;
}

}  // namespace dkv
