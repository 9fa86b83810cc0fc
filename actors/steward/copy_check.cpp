#include "actors/steward/copy_check.hpp"

#include <algorithm>

#include "messages/admin/repair.hpp"

namespace dkv {

namespace {
constexpr Duration kConfirmationLifetime = 1s;
}  // namespace

const ShardEdit* copy_removal(const Topology& topology, const TopologyChange& change) {
  for (const ShardEdit& edit : change.shards) {
    const auto is_removed = [&](NodeId node) { return !is_member(edit.next, node); };
    if (std::ranges::any_of(topology.find_shard(edit.next.id)->replicas, is_removed)) return &edit;
  }
  return nullptr;
}

std::uint64_t copy_check_request(const ShardInfo& remaining, std::uint64_t number, SafetyRule scrub_last) {
  const bool needs_scrub = remaining.in_sync.empty() && remaining.store != StoreKind::memory && scrub_last;
  return (peer::kStewardRequests + number) | (needs_scrub ? kAsksForScrub : 0);
}

Duration patience_for_copies(const AnswerTimes& times, const ShardInfo& remaining) {
  return std::max(times.patience(remaining.in_sync), times.patience({remaining.primary}));
}

CopyCheck::CopyCheck(ShardInfo remaining, std::uint64_t process, std::uint64_t request, TimePoint now)
    : shard_(std::move(remaining)),
      query_{shard_.id, process, request},
      began_(now),
      unconfirmed_(shard_.in_sync) {
  unconfirmed_.push_back(shard_.primary);
}

bool CopyCheck::is_valid_for(const ShardInfo& remaining, TimePoint now) const {
  return remaining == shard_ && now < began_ + kConfirmationLifetime;
}

void CopyCheck::ask(Effects& out) const {
  for (const NodeId node : unconfirmed_) out.send({node, Role::member, shard_.id}, query_);
}

bool CopyCheck::take(NodeId node, const peer::CopyState& state) {
  if (state.process != query_.process || state.request != query_.request) return false;
  // While the register names no folder, the members still have to find out who has everything (R22).
  const bool leads = state.part == peer::CopyPart::leads && !shard_.folders.empty();
  const bool follows = state.part == peer::CopyPart::follows && !state.epochs.empty() &&
                       state.epochs.back().epoch >= shard_.epoch;
  if (node == shard_.primary ? leads : follows) std::erase(unconfirmed_, node);
  return (query_.request & kAsksForScrub) != 0 && state.part == peer::CopyPart::opening;
}

}  // namespace dkv
