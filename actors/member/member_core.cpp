#include "actors/member/member_core.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

MemberCore::MemberCore(Address self, std::shared_ptr<Store> opened, MemberOptions given)
    : store(std::move(opened)),
      options(std::move(given)),
      view{self,
           options.process,
           options.incarnation,
           options.timing,
           options.rules,
           options.copy.health,
           options.verdicts,
           options.routers,
           options.node_process},
      grantor(view, *options.copy.clock),
      election(view, grantor, stop, proposer, surveyor,
               ElectionTimer(view, *options.copy.clock, options.lets_others_go_first)) {}

bool MemberCore::has_successor(TimePoint now) const {
  if (view.shard == nullptr || !view.is_registered_primary()) return false;
  if (is_leading() && !primary->has_failed()) return in_sync->has_sound_replica(now);
  return std::ranges::any_of(view.shard->in_sync,
                             [&](NodeId node) { return !sources.is_damaged(node, 0, now); });
}

}  // namespace dkv
