#include "actors/transaction/shard_probes.hpp"

namespace dkv {

namespace {
// More than a round trip between regions.
constexpr Duration kProbePatience = 250ms;
}  // namespace

void ShardProbes::probe(ShardId shard, TimePoint now, Effects& out) {
  Probes& probes = unanswered_.try_emplace(shard, Probes{now, now}).first->second;
  if (now < probes.repeat_at) return;
  probes.repeat_at = now + kInterval;
  const AttemptId none{context_.state.self.shard, context_.state.epoch, 0};  // attempts count from 1
  context_.send(context_.primary_of(shard), context_.step(TransactionStep::Kind::confirm, none, {}), out);
}

bool ShardProbes::is_silent(ShardId shard, TimePoint now) const {
  const auto probes = unanswered_.find(shard);
  return context_.rules.avoids_silent && probes != unanswered_.end() &&
         now >= probes->second.first_at + kProbePatience;
}

}  // namespace dkv
