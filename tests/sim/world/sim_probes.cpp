// What the threads of gateway/server/node/probes do. On healthy nodes it draws no random numbers.
#include <utility>

#include "actors/member/link_probe.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

namespace {
constexpr std::uint64_t kUnmountedDiskBytes = std::uint64_t{1} << 40;
constexpr std::size_t kSmallProbeBytes = 20;
constexpr Duration kProbeRoundTrip = 1ms;
constexpr Duration kFirstRetransmission = 200ms;
}  // namespace

Duration SimWorld::retransmission_time(NodeId sender) {
  const std::uint64_t lost = nodes_.at(sender).sickness.lost_per_million;
  Duration total{};
  while (lost != 0 && total < 1min && random_.chance(lost)) total += total + kFirstRetransmission;
  return total;
}

void SimWorld::tend_probes(NodeId id) {
  Node& node = nodes_.at(id);
  NodeVerdicts& verdicts = *node.options.verdicts;
  verdicts.note_space(node.volume ? node.volume->capacity : kUnmountedDiskBytes,
                      node.volume ? node.volume->free_bytes() : kUnmountedDiskBytes);
  if (now_ >= node.sickness.hangs_until) {
    verdicts.end_read();
  } else if (!verdicts.is_read_late(local_time(node))) {
    verdicts.begin_read(local_time(node));
    at(node.sickness.hangs_until, [own = node.options.verdicts] { own->end_read(); });
  }
  for (const NodeId other : nodes_to_probe(node.told ? *node.told : *topology_, id)) {
    if (nodes_.contains(other) && std::exchange(node.probed_in[other], node.generation) != node.generation)
      send_probe(id, other, std::make_shared<LinkProbe>(verdicts, other));
  }
}

std::vector<peer::CopySize> SimWorld::copy_sizes(NodeId id) {
  Node& node = nodes_.at(id);
  std::vector<peer::CopySize> sizes;
  for (auto& [shard, folder] : node.folders) {
    const ShardInfo* known = node.told ? node.told->find_shard(shard) : nullptr;
    if (known != nullptr && is_member(*known, id) && folder.store)
      sizes.push_back({known->name, folder.platter.size() + folder.store->bytes()});
  }
  return sizes;
}

void SimWorld::send_probe(NodeId from, NodeId to, const std::shared_ptr<LinkProbe>& probe) {
  Node& sender = nodes_.at(from);
  const Node& receiver = nodes_.at(to);
  const bool is_large = probe->begin(local_time(sender));
  const std::size_t bytes = is_large ? rpc::kProbeBytes : kSmallProbeBytes;
  const bool is_connected =
      receiver.up && !receiver.sickness.has_closed_rpc && !is_link_cut(from, to) && !is_link_cut(to, from);
  Duration resent = retransmission_time(from);
  resent += retransmission_time(to);
  Duration takes = kProbeRoundTrip + resent + std::max(receiver.frozen_until - now_, Duration{});
  for (const Node* end : {&std::as_const(sender), &receiver}) {
    takes += 2 * static_cast<Duration::rep>(bytes) * end->sickness.time_per_byte;
    if (!is_connected || bytes > end->sickness.largest_message) takes += LinkProbe::kTimeout;
  }
  const auto while_running = [this, &sender, generation = sender.generation](TimePoint time, auto step) {
    at(std::max(time, sender.frozen_until), [&sender, generation, step] {
      if (sender.generation == generation) step();
    });
  };
  while_running(now_ + std::min(takes, LinkProbe::kTimeout), [=, this, &sender] {
    if (is_large && takes < LinkProbe::kTimeout) sender.lost_probes_to.clear();
    if (is_large && takes >= LinkProbe::kTimeout && is_connected) sender.lost_probes_to.insert(to);
    takes < LinkProbe::kTimeout ? probe->on_answer(resent != Duration{}, local_time(sender))
                                : probe->on_timeout(is_connected, local_time(sender));
    while_running(true_time(sender, probe->due_at()), [=, this] { send_probe(from, to, probe); });
  });
}

}  // namespace dkv::sim
