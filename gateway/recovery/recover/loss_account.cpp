#include "gateway/recovery/recover/loss_account.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/finding.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/unnamed_epochs.hpp"

namespace dkv {

namespace {

/// Whether the node was provably in the cluster at `cut` or later. A cut makes the register forget the
/// folders of its shard, and only a running node gets a seat.
bool has_outlived(const Topology& topology, NodeId node, Epoch cut) {
  const Keeper* seat = find_keeper(topology, node);
  return (seat != nullptr && seat->since > cut.value) ||
         std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
           return folder_of(shard, node) != nullptr && last_cut_of(topology, shard) >= cut;
         });
}

/// The topology no longer shows since when those nodes were missing.
bool has_removed_or_replaced(const NamedNodes& named) {
  return named.removed != 0 || !named.replaced.empty();
}

/// The last plan finds the shards serving, and no longer says how they got their primaries.
PrimaryChoice as_carried_out(PrimaryChoice last, const RecoveryPlan& shown) {
  const PrimaryChoice* planned = shown.choice_for(last.shard);
  if (planned != nullptr && planned->action != ShardAction::blocked && last.action == ShardAction::keep) {
    last.action = planned->action;
    last.risk = planned->risk;
    last.last_event = planned->last_event;
    last.has_other_cut = planned->has_other_cut;
  }
  if (shown.rebuilds_keepers) last.risk = std::max(last.risk, WriteRisk::unknown);
  return last;
}

std::string describe_lost_writes(const LossAccount& account) {
  std::vector<std::string> stale;
  std::vector<std::string> unproven;
  for (const PrimaryChoice& choice : account.shards) {
    std::string name = account.topology->find_shard(choice.shard)->name;
    if (choice.risk == WriteRisk::yes && choice.last_event)
      name += " (after event " + std::to_string(choice.last_event->value) + ")";
    if (choice.risk != WriteRisk::no) (choice.risk == WriteRisk::yes ? stale : unproven).push_back(name);
  }
  std::string text = stale.empty() ? "Writes: unknown." : "Writes: probably some.";
  if (!stale.empty()) append_sentence(text, "No surviving copy of " + name_shards(stale) + " was in sync.");
  if (!unproven.empty())
    append_sentence(text, "Acknowledged writes to " + name_shards(unproven) + " may be missing.");
  append_sentence(text, "Keys may have older values, and deleted ones may be back.");
  return text;
}

/// Empty if there are none.
std::string describe_other_cuts(const LossAccount& account) {
  std::vector<std::string> names;
  for (const PrimaryChoice& choice : account.shards) {
    if (choice.has_other_cut) names.push_back(account.topology->find_shard(choice.shard)->name);
  }
  if (names.empty()) return {};
  return "Writes: none in this run. An earlier command has forced " + name_shards(names) +
         ". If that was part of this recovery, distrikv restore-lost brings back the lost writes.";
}

void add_steps_for_writes(const LossAccount& account, std::vector<NextStep>& steps) {
  if (account.writes == WriteRisk::no) {
    const std::string other_cuts = describe_other_cuts(account);
    steps.push_back({other_cuts.empty() ? "Writes: none." : other_cuts});
    return;
  }
  steps.push_back({describe_lost_writes(account) +
                   " Once all shards serve, the next two commands find lost writes, and ask before they "
                   "restore them. They keep newer values. If you have both sources, begin with the second."});
  steps.push_back(
      {"If you have a backup in the folder BACKUP, use it soon: with --keep, its restore points "
       "from before the recovery expire.",
       {"restore-lost --from BACKUP"}});
  steps.push_back(
      {"If you get the data folder DIR of a lost node back, use that. Repeat --data for each one.",
       {"restore-lost --data DIR"}});
}

}  // namespace

Epoch last_cut_of(const Topology& topology, const ShardInfo& shard) {
  return topology.format_8 ? shard.cut : unnamed::last_cut(shard);
}

Epoch last_cut_of(const Topology& topology) {
  Epoch last;
  for (const ShardInfo& shard : topology.shards) last = std::max(last, last_cut_of(topology, shard));
  return last;
}

bool may_follow_cut(const Topology& topology, const ShardInfo& shard, const NamedNodes& named) {
  const Epoch cut = last_cut_of(topology, shard);
  const auto has_outlived_cut = [&](NodeId node) { return has_outlived(topology, node, cut); };
  return cut != Epoch{} &&
         (has_removed_or_replaced(named) || !std::ranges::all_of(named.lost, has_outlived_cut));
}

bool may_follow_rebuild(const Topology& topology, const NamedNodes& named) {
  // A rebuild forgets all folders, and the seats of the nodes that it gives up.
  const auto is_known_since = [&](NodeId node) {
    return is_keeper(topology, node) || has_outlived(topology, node, Epoch{});
  };
  return has_register_restarted(topology) &&
         (has_removed_or_replaced(named) || !std::ranges::all_of(named.lost, is_known_since));
}

bool is_cut_unrelated(const Topology& topology, const ShardInfo& shard, const NamedNodes& named) {
  const auto is_unrelated = [&](NodeId node) {
    return has_outlived(topology, node, is_member(shard, node) ? last_cut_of(topology, shard) : Epoch{});
  };
  return !has_removed_or_replaced(named) && std::ranges::all_of(named.lost, is_unrelated);
}

bool has_users(const ClusterView& view) {
  return std::ranges::any_of(view.answers, [](const Answer& answer) {
    return answer.status && answer.status->security && answer.status->security->certificate_expires != 0;
  });
}

LossAccount account_of_recovery(const RecoveryPlan& shown, const RecoveryPlan& last) {
  LossAccount account{last.topology};
  for (const PrimaryChoice& choice : last.primaries) {
    account.shards.push_back(as_carried_out(choice, shown));
    account.writes = std::max(account.writes, account.shards.back().risk);
  }
  if (shown.rebuilds_keepers || shown.follows_rebuild) account.settings = WriteRisk::unknown;
  if (shown.has_users) account.users = account.settings;
  return account;
}

LossAccount account_of_rebuild(const ClusterView& view) {
  LossAccount account{
      .topology = view.topology, .writes = WriteRisk::unknown, .settings = WriteRisk::unknown};
  for (const ShardInfo& shard : view.topology->shards)
    account.shards.push_back({.shard = shard.id, .epoch = shard.epoch, .risk = WriteRisk::unknown});
  if (has_users(view)) account.users = WriteRisk::unknown;
  return account;
}

std::vector<NextStep> steps_for_losses(const LossAccount& account) {
  std::vector<NextStep> steps;
  add_steps_for_writes(account, steps);
  if (account.users == WriteRisk::no) {
    steps.push_back({"Users and tokens: none."});
  } else {
    steps.push_back(
        {"Users and tokens: unknown. A token or grant that you had revoked may work again, and a new "
         "one may be missing. Check the users, and repeat your latest changes and rotations.",
         {"user list"}});
  }
  if (account.settings == WriteRisk::no) {
    steps.push_back({"Settings: none."});
  } else {
    steps.push_back(
        {"Settings: unknown. Your latest changes to nodes, shards, zones, min-in-sync, quotas, healing "
         "and compression may be undone. Check them.",
         {"topology show", "quota list", "heal", "compression"}});
  }
  return steps;
}

}  // namespace dkv
