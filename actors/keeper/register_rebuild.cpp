// How the registrar bootstraps a register, or rebuilds one whose keepers are lost (R21, R28).
#include <algorithm>

#include "actors/keeper/register_actor.hpp"
#include "messages/compat.hpp"
#include "messages/lost_keepers.hpp"
#include "topology/lineage.hpp"

namespace dkv {

namespace {

/// How long an operator's consent lasts. It must not cover a later loss.
constexpr Duration kRebuildsWithin = 30s;
/// After this many rounds that all keepers answered, nobody is left who could tell a keeper of its seat:
/// whoever knows does so each second.
constexpr unsigned kUntoldRounds = 8;
/// Who is to be given up has so long to answer.
constexpr Duration kAnswersWithin = 1s;

/// The keepers that answer from another folder than `topology` names. None, if the others are a majority.
std::vector<NodeId> replaced_majority(const Topology& topology,
                                      const std::map<NodeId, peer::KeeperIdentity>& folders) {
  std::vector<NodeId> replaced;
  for (const Keeper& keeper : topology.keepers) {
    const auto folder = folders.find(keeper.node);
    if (folder != folders.end() && keeper.incarnation != 0 &&
        folder->second.incarnation != keeper.incarnation)
      replaced.push_back(keeper.node);
  }
  if (2 * replaced.size() < topology.keepers.size()) replaced.clear();
  return replaced;
}

}  // namespace

/// Of a new cluster the file's topology; of one that has lost its keepers' folders the newest that any node
/// remembers. That may be older than what was lost: so it names nobody's copy, and the members of each shard
/// find out among themselves who has most. With the keepers' folders as they are.
Topology RegisterActor::begun_anew(Effects& out) const {
  const std::uint64_t change = SplitMix64(options_.process ^ round_->ballot().counter).next() | 1;
  Topology first = *file_;
  first.change = change;
  const auto all_read = [&](std::uint64_t question) {
    return std::ranges::all_of(first.nodes, [&](const NodeInfo& node) {
      const auto unread = unread_formats_.find(node.id);
      return unread != unread_formats_.end() && (unread->second & question) == 0;
    });
  };
  first.transactions = first.transactions || all_read(compat::kAsksForTransactions);
  first.resilience = first.resilience || all_read(compat::kAsksForResilience);
  first.format_8 = first.format_8 || all_read(compat::kAsksForFormat8);
  first.allows_one_copy = first.allows_one_copy && first.resilience;
  const TopologyPtr& newest = round_->newest() || file_->change == 0 ? round_->newest() : file_;
  if (newest) {
    first = successor_of(*newest, change);
    first.version += kRestartStep;
    first.is_rebuilt = first.format_8;
    for (ShardInfo& shard : first.shards) {
      shard.in_sync.clear();
      shard.folders.clear();
      shard.epoch = Epoch{first.version};
      if (first.format_8) shard.cut = shard.epoch;
      shard.change = change;
    }
    out.log(LogLevel::warning,
            "register: the keepers have lost their folders; rebuilding from topology version " +
                std::to_string(newest->version) + ", the newest saved on any node");
  }
  // Those of the newest state may yet be told of their seats, and decide by it. An operator's choice goes
  // first.
  first.keepers = round_->newest() && given_up_.empty() ? round_->newest()->keepers : seats_->keepers;
  for (Keeper& keeper : first.keepers) {
    const peer::KeeperIdentity& folder = round_->folders().at(keeper.node);
    keeper.incarnation = folder.incarnation;
    keeper.since = folder.since;
  }
  return first;
}

// ---- lost folders (R28)

/// The topology whose keepers this node expects. It need not have been chosen.
const Topology& RegisterActor::remembered() const {
  if (promised_ && (!known_.topology || promised_->version > known_.topology->version)) return *promised_;
  return known_.topology ? *known_.topology : *file_;
}

/// Whether this round must not begin anew by itself. An empty folder may be a volume that is not mounted,
/// and the nodes that remember the cluster may lack its latest writes.
bool RegisterActor::needs_operator() const {
  const Topology& newest = round_->newest() ? *round_->newest() : *file_;
  if (newest.change == 0) return options_.expects_cluster && options_.rules.no_bootstrap;
  return options_.rules.await_folders && !may_rebuild_until_ && given_up_.empty() &&
         !replaced_majority(newest, round_->folders()).empty();
}

std::vector<NodeId> RegisterActor::lost_majority(TimePoint now) const {
  std::map<NodeId, peer::KeeperIdentity> folders;
  for (const auto& [node, heard] : heard_) {
    if (now - heard.at < longest_silence(node)) folders[node] = heard.identity;
  }
  return replaced_majority(remembered(), folders);
}

std::string RegisterActor::problem(TimePoint now) const {
  if (refuses_bootstrap_) {
    return "no data folder holds the cluster, and --existing-cluster forbids forming one. Check that the "
           "volumes are mounted. To form a new cluster, restart the nodes without that option";
  }
  const std::vector<NodeId> lost = lost_majority(now);
  if (lost.empty()) return {};
  return std::string(kLostKeepers) + " (" + names_of(lost) +
         "). The remaining copies may be stale, so no shard gets a new primary. Check that the volumes are "
         "mounted, and restart those nodes. Only if the folders are permanently lost, start all nodes and "
         "run: distrikv rebuild-keepers";
}

/// A majority of the keepers acts on `older`. If this starting node remembers a rebuilt register that replaced
/// their folders, it holds on to that one and rebuilds again, as a running node does in judge_poll().
bool RegisterActor::overrules(const Topology& older, TimePoint now) {
  const TopologyPtr newer = promised_ && promised_->version > file_->version ? promised_ : file_;
  if (ready_ || newer->version < older.version + kRestartStep / 2) return false;
  std::map<NodeId, peer::KeeperIdentity> folders;
  for (const Keeper& keeper : older.keepers) folders[keeper.node] = {keeper.incarnation, keeper.since};
  if (replaced_majority(*newer, folders).empty()) return false;
  if (known_.topology != newer) known_ = {{++highest_counter_, self_.node, options_.process}, newer};
  seats_ = newer;
  allow_rebuild(now);
  return true;
}

void RegisterActor::allow_rebuild(TimePoint now) {
  may_rebuild_until_ = now + kRebuildsWithin;
  want_repair(now);
}

void RegisterActor::handle(ChangeLayout& message, const Address& from, TimePoint now, Effects& out) {
  const std::vector<NodeId> lost = lost_majority(now);
  if (lost.empty()) {
    return out.send(from, ControlReport{message.token, Errc::bad_request,
                                        "this node is not waiting for the data folders of most keepers"});
  }
  const std::string step = "giving up the earlier data folders of " + names_of(lost);
  out.send(from, ControlReport{message.token, Errc::ok, step});
  if (message.control.only_tells) return;
  if (!may_rebuild_until_) out.log(LogLevel::info, "register: " + step + ", as requested by an operator");
  allow_rebuild(now);
}

// ---- what an operator gives up

/// Whoever does not answer from now on is gone for good.
void RegisterActor::handle(BeginRegisterAnew&, const Address&, TimePoint now, Effects& out) {
  if (!isolated_) return;  // nothing is lost
  out.log(LogLevel::warning,
          "register: rebuilding without the unreachable nodes, as requested by an operator");
  answered_.clear();
  may_rebuild_until_ = now + kRebuildsWithin;
  gives_up_at_ = now + kAnswersWithin + keeper_times_.patience();
  for (const NodeInfo& node : seats_->nodes)
    out.send(keeper_at(node.id), peer::RegisterRecall{options_.process, known_.ballot});
}

/// The seats of those who are gone go to others; there are 1, 3 or 5.
void RegisterActor::give_up_silent(Effects& out) {
  gives_up_at_ = kNever;
  given_up_.clear();
  std::vector<Keeper> keepers;
  for (const Keeper& keeper : seats_->keepers) {
    if (answered_.contains(keeper.node)) keepers.push_back(keeper);
  }
  for (const NodeInfo& node : seats_->nodes) {
    const bool is_there = std::any_of(keepers.begin(), keepers.end(),
                                      [&](const Keeper& keeper) { return keeper.node == node.id; });
    if (!answered_.contains(node.id)) given_up_.insert(node.id);
    if (answered_.contains(node.id) && !is_there && keepers.size() < seats_->keepers.size())
      keepers.push_back({node.id, 0, 1});
  }
  if (keepers.empty())
    return out.log(LogLevel::error,
                   "register: cannot rebuild: no node reported its saved topology, including this one");
  if (keepers.size() % 2 == 0) keepers.pop_back();
  auto seats = std::make_shared<Topology>(*seats_);
  seats->keepers = std::move(keepers);
  seats_ = std::move(seats);
  round_.reset();
  next_round_at_ = {};
  seeks_all_ = true;
}

// ---- what nodes remember

/// The nodes that must still say which formats they read. None, unless this round may bootstrap the
/// cluster.
std::vector<NodeId> RegisterActor::of_unknown_release() const {
  std::vector<NodeId> nodes;
  if (!options_.starts_with_transactions || file_->change != 0 || round_->newest()) return nodes;
  for (const NodeInfo& node : file_->nodes) {
    if (!unread_formats_.contains(node.id) && !given_up_.contains(node.id)) nodes.push_back(node.id);
  }
  return nodes;
}

/// The earlier rounds that all keepers answered, and in which too few counted for this round's topology.
unsigned RegisterActor::stuck_rounds() const {
  const TopologyPtr& newest = round_->newest();
  return newest && stuck_.topology && newest->change == stuck_.topology->change ? stuck_.rounds : 0;
}

/// Keepers that this node has only heard of since the round began are asked by the next one.
bool RegisterActor::may_begin_anew() const {
  if (!round_ || !round_->may_begin_anew(stuck_rounds() >= kUntoldRounds) || !is_remembered_by_all())
    return false;
  if (!of_unknown_release().empty() || needs_operator()) return false;
  return std::all_of(seats_->keepers.begin(), seats_->keepers.end(),
                     [&](const Keeper& keeper) { return round_->folders().contains(keeper.node); });
}

/// Those without a keeper that have not told yet. A keeper's promise tells it.
std::vector<NodeId> RegisterActor::unasked(const std::set<NodeId>& told) const {
  std::vector<NodeId> nodes;
  for (const NodeInfo& node : seats_->nodes) {
    const bool has_told = find_keeper(*seats_, node.id) != nullptr || told.contains(node.id);
    if (!has_told && !given_up_.contains(node.id)) nodes.push_back(node.id);
  }
  return nodes;
}

void RegisterActor::recall(bool asks_all, Effects& out) {
  for (const NodeId node : unasked(asks_all ? std::set<NodeId>{} : recalled_))
    out.send(keeper_at(node), peer::RegisterRecall{options_.process, known_.ballot});
}

/// By name, those that the round or the register waits for.
std::string RegisterActor::awaited() const {
  std::vector<NodeId> nodes = unasked(recalled_);
  if (round_) {
    const std::vector<NodeId> silent = round_->silent();
    nodes.insert(nodes.end(), silent.begin(), silent.end());
  }
  return names_of(nodes);
}

std::string RegisterActor::names_of(const std::vector<NodeId>& nodes) const {
  std::string names;
  for (const NodeId id : nodes) {
    const NodeInfo* node = seats_->find_node(id);
    names += (names.empty() ? "" : ", ") + (node != nullptr ? node->name : std::to_string(id.value));
  }
  return names;
}

}  // namespace dkv
