#include "gateway/common/diagnosis/findings/transaction_findings.hpp"

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "messages/text/list_text.hpp"

namespace dkv {

namespace {

Finding locked_keys_problem(const ClusterView& view, const ShardInfo& shard, const LockedKeys& locked) {
  const ShardInfo* home = view.topology->find_shard(locked.home);
  Finding finding{FindingCode::keys_locked,
                  {.shard = shard.name},
                  "shard " + shard.name + ": " + counted(locked.keys, "key stays", "keys stay") +
                      " locked by transactions that wait for shard " + locked.home + ", for up to " +
                      std::to_string(locked.oldest_ms / 1000) + " s so far."};
  if (home != nullptr && view.takes_writes(home->id)) {
    finding.actions.push_back(
        {"If this persists, check both primaries' logs, and the network between their peer ports."});
  } else {
    finding.automatic = {"Locked keys are released when the awaited shard accepts writes again."};
    if (home != nullptr) finding.cause = outage_of(view, *home);
  }
  return finding;
}

}  // namespace

ShardCounts counts_of(const ClusterView& view, ShardId shard) {
  ShardCounts sum;
  const NodeInfo* server = view.server_of(shard);
  for (const Answer& answer : view.answers) {
    const MemberStatus* copy = view.member(answer.node->id, shard);
    if (copy == nullptr) continue;
    sum.transactions.commits += copy->transactions.commits;
    sum.transactions.restarts += copy->transactions.restarts;
    sum.leases.expired += copy->key_leases.expired;
    if (server == nullptr || server->id != answer.node->id) continue;
    sum.transactions.pending = copy->transactions.pending;
    sum.transactions.locked = copy->transactions.locked;
    sum.leases.leases = copy->key_leases.leases;
    sum.leases.attached_keys = copy->key_leases.attached_keys;
  }
  return sum;
}

void add_transaction_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const ShardInfo& shard : view.topology->shards) {
    for (const LockedKeys& locked : counts_of(view, shard.id).transactions.locked)
      diagnosis.add(locked_keys_problem(view, shard, locked));
  }
}

}  // namespace dkv
