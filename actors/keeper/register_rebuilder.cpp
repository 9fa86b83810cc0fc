#include "actors/keeper/register_rebuilder.hpp"

#include <algorithm>

#include "messages/explanation.hpp"
#include "messages/text/list_text.hpp"
#include "topology/change.hpp"
#include "topology/clock_version.hpp"
#include "topology/history.hpp"

namespace dkv {

namespace {

/// How long an operator's consent lasts. It must not cover a later loss.
constexpr Duration kRebuildsWithin = 30s;
/// After this many failed rounds that all keepers answered, the register is reported as stuck. A new keeper
/// learns of its seat long before.
constexpr unsigned kStuckRounds = 8;
/// Who is to be given up has so long to answer.
constexpr Duration kAnswersWithin = 1s;
/// N3: an earlier rebuild may have started from the same topology, and lost its folders too. Clients still
/// have its versions. Released clients may not recognize a rebuild that skips much more.
constexpr std::uint64_t kMostSkippedInRebuild = 500;

}  // namespace

// ---- rounds

/// Keepers that this node has only heard of since the round began are asked by the next one.
bool RegisterRebuilder::may_begin_anew(const Round& round) const {
  if (!round.may_begin_anew(stuck_rounds(round) >= kStuckRounds) || !is_remembered_by_all()) return false;
  if (needs_operator(round)) return false;
  return std::ranges::all_of(learner_.seats()->keepers,
                             [&](const Keeper& keeper) { return round.folders().contains(keeper.node); });
}

/// Whether this round must not begin anew by itself. An empty folder may be a volume that is not mounted,
/// and the nodes that remember the cluster may lack its latest writes.
bool RegisterRebuilder::needs_operator(const Round& round) const {
  const Topology& newest = round.newest() ? *round.newest() : *learner_.file();
  if (newest.change == 0) return options_.expects_cluster && options_.rules.no_bootstrap;
  return options_.rules.await_folders && !may_rebuild_until_ && given_up_.empty();
}

/// The earlier rounds that all keepers answered, and in which too few counted for this round's topology.
unsigned RegisterRebuilder::stuck_rounds(const Round& round) const {
  const TopologyPtr& newest = round.newest();
  return newest && stuck_.topology && newest->change == stuck_.topology->change ? stuck_.rounds : 0;
}

/// Of a new cluster the file's topology; of one that has lost its keepers' folders the newest that any node
/// remembers. That may be older than what was lost: so it names nobody's copy, and the members of each shard
/// find out among themselves who has most. With the keepers' folders as they are.
Topology RegisterRebuilder::first_topology(const Round& round, Effects& out) const {
  const std::uint64_t change = SplitMix64(options_.process ^ round.ballot().counter).next() | 1;
  Topology first = in_newest_format(*learner_.file());
  first.change = change;
  const TopologyPtr& newest =
      round.newest() || learner_.file()->change == 0 ? round.newest() : learner_.file();
  if (newest) {
    first = successor_of(*newest, change);
    first.version =
        std::max(first.version, learner_.known().topology ? learner_.known().topology->version : 0);
    first.version += kRestartStep + change / 2 % kMostSkippedInRebuild;
    first.history = history_after(first.history, change);
    first.is_rebuilt = true;
    for (ShardInfo& shard : first.shards) {
      shard.in_sync.clear();
      shard.folders.clear();
      shard.epoch = shard.cut = Epoch{first.version};
      shard.change = change;
    }
    out.log(LogLevel::warning,
            "register: the keepers have lost their folders; rebuilding from topology version " +
                std::to_string(newest->version) + ", the newest saved on any node");
  } else if (options_.unix_time && options_.rules.found_raised) {
    // B11. Only one first topology is ever chosen, so the other nodes' clocks do not matter.
    first.version = founding_version(std::chrono::floor<std::chrono::microseconds>(options_.unix_time()));
  }
  // Those of the newest state may yet be told of their seats, and decide by it. An operator's choice goes
  // first.
  first.keepers = round.newest() && given_up_.empty() ? round.newest()->keepers : learner_.seats()->keepers;
  for (Keeper& keeper : first.keepers) {
    const peer::KeeperIdentity& folder = round.folders().at(keeper.node);
    keeper.incarnation = folder.incarnation;
    keeper.since = folder.since;
  }
  return first;
}

void RegisterRebuilder::on_round_chosen() {
  seeks_all_ = false;
  recalled_.clear();
  promised_.reset();
  stuck_ = {};
  may_rebuild_until_.reset();
  refuses_bootstrap_ = false;
  given_up_.clear();
}

void RegisterRebuilder::on_round_failed(const Round& round, unsigned failures, TimePoint now, Effects& out) {
  const bool is_stuck = round.may_begin_anew(true) && is_remembered_by_all();
  if (is_stuck) stuck_ = {round.newest(), stuck_rounds(round) + 1};
  if (round.newest()) promised_ = round.newest();
  refuses_bootstrap_ =
      options_.expects_cluster && remembered().change == 0 && (refuses_bootstrap_ || is_stuck);
  if (round.may_begin_anew(true) || !round.newest()) seeks_all_ = true;
  if (seeks_all_ && !round.accepting() && failures > 2 && !said_waiting_ && !problem(now)) {
    const std::string nodes = awaited(round);  // none, if the round lost to another node's
    said_waiting_ = !nodes.empty();
    if (said_waiting_) out.log(LogLevel::info, "register: bootstrap is waiting for nodes: " + nodes);
  }
}

void RegisterRebuilder::on_learned() {
  stuck_ = {};  // this node can now tell the new keepers itself
  // Consent ends with the loss. A restarted node may only be learning what preceded it.
  if (replaced_majority(remembered(), contacts_.all()).empty()) may_rebuild_until_.reset();
}

// ---- questions to all nodes

void RegisterRebuilder::recall(bool is_isolated, TimePoint now, Effects& out) {
  // A node that has answered may know more by now: all keepers that this node knows may have left since.
  const bool asks_all = is_isolated && now >= recalls_all_at_;
  if (asks_all) recalls_all_at_ = now + KeeperContacts::kIsolatedAfter;
  if (!asks_all && !seeks_all_) return;
  for (const NodeId node : unasked(asks_all ? std::set<NodeId>{} : recalled_))
    out.send(keeper_at(node), peer::RegisterRecall{options_.process, learner_.known().ballot});
}

void RegisterRebuilder::on_recalled(NodeId node) {
  if (seeks_all_) recalled_.insert(node);
}

/// Those without a keeper that have not told yet. A keeper's promise tells it.
std::vector<NodeId> RegisterRebuilder::unasked(const std::set<NodeId>& told) const {
  std::vector<NodeId> nodes;
  for (const NodeInfo& node : learner_.seats()->nodes) {
    const bool has_told = find_keeper(*learner_.seats(), node.id) != nullptr || told.contains(node.id);
    if (!has_told && !given_up_.contains(node.id)) nodes.push_back(node.id);
  }
  return nodes;
}

/// By name, those that the round or the register waits for.
std::string RegisterRebuilder::awaited(const Round& round) const {
  std::vector<NodeId> nodes = unasked(recalled_);
  const std::vector<NodeId> silent = round.silent();
  nodes.insert(nodes.end(), silent.begin(), silent.end());
  return names_of(nodes);
}

std::string RegisterRebuilder::names_of(const std::vector<NodeId>& nodes) const {
  return join(nodes, ", ", [&](NodeId id) {
    const NodeInfo* node = learner_.seats()->find_node(id);
    return node != nullptr ? node->name : std::to_string(id.value);
  });
}

// ---- lost folders (R28)

/// The topology whose keepers this node expects. It need not have been chosen.
const Topology& RegisterRebuilder::remembered() const {
  const TopologyPtr& known = learner_.known().topology;
  const TopologyPtr& newest =
      promised_ && (!known || promised_->version > known->version) ? promised_ : known;
  const TopologyPtr& latest = learner_.latest().topology;
  return newest && !supersedes(latest, newest, options_.rules) ? *newest : *latest;
}

std::vector<NodeId> RegisterRebuilder::lost_majority(TimePoint now) const {
  const KeeperContacts::Folders folders = contacts_.recent(now);
  std::vector<NodeId> lost = replaced_majority(remembered(), folders);
  if (!lost.empty() || stuck_.rounds < kStuckRounds || !stuck_.topology) return lost;
  for (const auto& [node, folder] : folders) {
    if (find_keeper(*stuck_.topology, node) != nullptr &&
        !counts(*stuck_.topology, node, folder, options_.rules))
      lost.push_back(node);
  }
  if (2 * lost.size() < stuck_.topology->keepers.size()) lost.clear();
  return lost;
}

std::optional<NodeCondition> RegisterRebuilder::problem(TimePoint now) const {
  if (refuses_bootstrap_) {
    return explained_condition(
        kNodeProblemCode,
        {.what = "no data folder holds the cluster",
         .advice = {
             {"If it exists, check that the volumes are mounted, and start its other nodes"},
             {.text = "To form a new cluster, unless --existing-cluster forbids that, run for each node:",
              .local_command = "distrikvd --data DIR --init"}}});
  }
  const std::vector<NodeId> lost = lost_majority(now);
  if (lost.empty()) return std::nullopt;
  const std::string or_older =
      remembered().is_rebuilt ? ", or if these are from before the last rebuild" : "";
  return explained_condition(
      kKeepersLostCode,
      {.what = "most keepers have started with empty or other data folders (" + names_of(lost) + ")",
       .details = {"The remaining copies may be stale, so no shard gets a new primary"},
       .advice = {
           {"Check that the volumes are mounted, and restart those nodes"},
           {.text = "Only if the folders are permanently lost" + or_older + ", start all nodes and run:",
            .arguments = {"rebuild-keepers"},
            .may_lose_data = true}}});
}

bool RegisterRebuilder::answer_command(const ChangeLayout& message, const Address& from, TimePoint now,
                                       Effects& out) const {
  const std::vector<NodeId> lost = lost_majority(now);
  if (lost.empty()) {
    out.send(from, ControlReport{message.token, Errc::bad_request,
                                 "this node is not waiting for the data folders of most keepers"});
    return false;
  }
  const std::string step = "giving up the earlier data folders of " + names_of(lost);
  out.send(from, ControlReport{message.token, Errc::ok, step});
  if (message.control.only_tells) return false;
  if (!may_rebuild_until_) out.log(LogLevel::info, "register: " + step + ", as requested by an operator");
  return true;
}

void RegisterRebuilder::allow(TimePoint now) { may_rebuild_until_ = now + kRebuildsWithin; }

void RegisterRebuilder::expire_consent(TimePoint now) {
  if (now >= may_rebuild_until_.value_or(kNever)) may_rebuild_until_.reset();
}

// ---- missing nodes

void RegisterRebuilder::begin_roll_call(Duration patience, TimePoint now, Effects& out) {
  out.log(LogLevel::warning,
          "register: rebuilding without the unreachable nodes, as requested by an operator");
  answered_.clear();
  allow(now);
  gives_up_at_ = now + kAnswersWithin + patience;
  for (const NodeInfo& node : learner_.seats()->nodes)
    out.send(keeper_at(node.id), peer::RegisterRecall{options_.process, learner_.known().ballot});
}

/// The seats of those who are gone go to others; there are 1, 3 or 5.
TopologyPtr RegisterRebuilder::give_up_silent(Effects& out) {
  gives_up_at_ = kNever;
  given_up_.clear();
  std::vector<Keeper> keepers;
  for (const Keeper& keeper : learner_.seats()->keepers) {
    if (answered_.contains(keeper.node)) keepers.push_back(keeper);
  }
  for (const NodeInfo& node : learner_.seats()->nodes) {
    const bool is_there = std::any_of(keepers.begin(), keepers.end(),
                                      [&](const Keeper& keeper) { return keeper.node == node.id; });
    if (!answered_.contains(node.id)) given_up_.insert(node.id);
    if (answered_.contains(node.id) && !is_there && keepers.size() < learner_.seats()->keepers.size())
      keepers.push_back({node.id, 0, 1});
  }
  if (keepers.empty()) {
    out.log(LogLevel::error,
            "register: cannot rebuild: no node reported its saved topology, including this one");
    return nullptr;
  }
  if (keepers.size() % 2 == 0) keepers.pop_back();
  auto seats = std::make_shared<Topology>(*learner_.seats());
  seats->keepers = std::move(keepers);
  seeks_all_ = true;
  return seats;
}

}  // namespace dkv
