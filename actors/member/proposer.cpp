#include "actors/member/proposer.hpp"

#include <utility>

#include "actors/runtime/jitter.hpp"

namespace dkv {

void Proposer::propose(Proposal::Kind kind, NodeId node, ShardInfo next, Effects& out, TopologyChange change,
                       const ProposalOptions& options) {
  // The id must differ from those of other processes and other shards.
  const std::uint64_t number = ++proposals_ << 16 ^ std::uint64_t{view_.self.shard.value} << 48;
  change.id = SplitMix64(view_.process ^ number).next() | 1;
  if (options.lends) change.id = (change.id | 2) - 1;
  pending_ = Proposal{kind, change.id, node};
  const bool begins_epoch =
      kind != Proposal::Kind::drop && kind != Proposal::Kind::admit && kind != Proposal::Kind::resume_slots;
  const bool cuts_history = options.has_other_history || kind == Proposal::Kind::force ||
                            kind == Proposal::Kind::contest ||
                            (view_.health->is_salvaged() && view_.rules.keep_after_salvage);
  change.shards.push_back(
      {view_.shard->change, std::move(next), begins_epoch, cuts_history && view_.rules.record_cut});
  out.send({view_.self.node, Role::registrar, {}}, ProposeChange{std::move(change), options.expires});
}

std::optional<Proposal> Proposer::settle(std::uint64_t id) {
  if (!pending_ || pending_->id != id) return std::nullopt;
  return std::exchange(pending_, std::nullopt);
}

}  // namespace dkv
