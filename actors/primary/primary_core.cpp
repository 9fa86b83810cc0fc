#include "actors/primary/primary_core.hpp"

#include <utility>

namespace dkv {

namespace {
/// The replica's records, with the rest of its log applied.
PrimaryState inherit_state(Address self, Inheritance& from, const PrimaryOptions& options) {
  PrimaryState state{.self = self,
                     .copy = std::move(from.copy),
                     .topology = from.topology,
                     .shard = from.topology->find_shard(self.shard),
                     .head = from.head,
                     .owner_check = options.moves.owner_check,
                     .enough_copies = options.enough_copies,
                     .lease_rules = options.key_leases,
                     .max_lease_bytes = options.max_owed_bytes};
  for (const FrameBytes& bytes : from.unapplied) {
    const auto frame = decode_frame(*bytes);
    DKV_ASSERT(frame.has_value());  // the replica has checked it
    state.copy.apply(*frame);
  }
  return state;
}
}  // namespace

PrimaryCore::PrimaryCore(Address self, Inheritance& from, PrimaryOptions given, std::vector<NodeId> counted)
    : options(std::move(given)),
      state(inherit_state(self, from, options)),
      replies(self.node, least_traced(options.slow_request)),
      changes(self, options.max_recent_bytes, from.head),
      commits(state, options, replies, changes, from.durable,
              std::max(from.commit, state.copy.checkpoints().reached().seq)),
      replicas(state, std::move(counted), options.ack_of_process),
      executor(state, commits,
               {options.max_value_bytes, options.keep_outcomes, options.scans_wait, options.outcomes_of_all,
                options.stored_outcomes, options.outcome_budgets}) {}

}  // namespace dkv
