#include "gateway/common/diagnosis/measures/moves.hpp"

#include <algorithm>
#include <set>

#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/placement.hpp"

namespace dkv {

namespace {

/// What keeps slots from moving from one to the other.
std::string obstacle(const ClusterView& view, const ShardInfo& from, const ShardInfo& to) {
  for (const ShardInfo* shard : {&from, &to}) {
    if (view.server_of(shard->id) == nullptr) return "shard " + shard->name + " is available";
  }
  if (!view.takes_writes(to.id)) return "shard " + to.name + " accepts writes";
  // The source hands over no slot that too few copies have (R25).
  if (has_too_few_in_sync(*view.topology, from) ||
      compat::lacks_copies(*view.member(view.server_of(from.id)->id, from.id)))
    return "enough replicas of shard " + from.name + " are in sync";
  if (!view.has_register_majority()) return "a majority of the keepers is reachable";
  return {};
}

}  // namespace

std::vector<Move> moves_of(const ClusterView& view) {
  const Topology& topology = *view.topology;
  std::vector<Move> moves;
  std::set<ShardId> takers;
  for (const SlotMove& one : moves_of(topology)) {
    Move move{topology.find_shard(one.from), topology.find_shard(one.to), one.slots, nullptr, {}};
    move.awaits = obstacle(view, *move.from, *move.to);
    const NodeInfo* server = view.server_of(one.to);
    const bool is_first = takers.insert(one.to).second;
    if (is_first && server != nullptr) {
      const MemberStatus* taker = view.member(server->id, one.to);
      if (taker->copied_records > 0 || compat::records_to_migrate(*taker) > 0) move.taker = taker;
    }
    moves.push_back(std::move(move));
  }
  return moves;
}

std::string describe(const Move& move) {
  std::string text = counted(move.slots, "slot") + " from " + move.from->name + " to " + move.to->name;
  if (move.taker != nullptr) {
    text += ": " + std::to_string(move.taker->copied_records) + " records (" +
            std::to_string(move.taker->copied_bytes >> 20) + " MiB) copied";
    if (compat::records_to_migrate(*move.taker) > 0)
      text += ", about " + std::to_string(compat::records_to_migrate(*move.taker)) + " remaining";
  }
  if (!move.awaits.empty())
    text += (move.taker == nullptr ? ": waiting until " : ", waiting until ") + move.awaits;
  return text;
}

std::string describe_rate(std::uint64_t rate_kib) {
  if (rate_kib == 0) return "paused";
  if (rate_kib == kAnyMoveRate) return {};
  return "limited to " + std::to_string(rate_kib >> 10) + " MiB/s";
}

}  // namespace dkv
