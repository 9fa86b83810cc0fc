#include "actors/keeper/register_actor.hpp"

#include <algorithm>

#include "messages/compat.hpp"
#include "messages/lost_keepers.hpp"
#include "topology/codec.hpp"
#include "topology/lineage.hpp"

namespace dkv {

namespace {

/// What was lost on the way is asked for again.
constexpr Duration kAskAgainInterval = 100ms;
/// Then a new ballot: some seven times what two phases with syncs of 20 ms take.
constexpr Duration kRoundTimeout = 600ms;
/// The pause behind a failed round is random, of up to this, doubled by each failure in a row.
constexpr Duration kLeastBackoff = 20ms;
constexpr Duration kMostBackoff = 1s;
constexpr Duration kPollInterval = 1s;
constexpr Duration kFirstPollInterval = 200ms;  // until it is ready
/// One poll may be lost; a third without answers in a row is isolation.
constexpr Duration kIsolatedAfter = 2500ms;
/// All nodes see at once that a repair is needed; one of them is enough.
constexpr Duration kRepairSpread = 1s;
/// After so many polls that show no majority at one ballot, something was left half done.
constexpr unsigned kMostUnclearPolls = 2;
/// How long an operator's consent lasts. It must not cover a later loss.
constexpr Duration kRebuildsWithin = 30s;
/// Rounds that fail in a row until nobody is left who could tell a keeper of its seat: whoever knows does so
/// each second.
constexpr unsigned kUntoldRounds = 8;
constexpr std::size_t kMaxReads = 1024;
/// Who is to be given up has so long to answer.
constexpr Duration kAnswersWithin = 1s;
/// The request of a poll that asks for a node's release. Ordinary polls never count this far.
constexpr std::uint64_t kReleasePoll = std::uint64_t{1} << 58;

bool introduces_keeper(const Topology& topology) {
  return topology.version > 1 &&
         std::any_of(topology.keepers.begin(), topology.keepers.end(),
                     [&](const Keeper& keeper) { return keeper.since == topology.version; });
}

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

RegisterActor::RegisterActor(Address self, TopologyPtr file, RegisterOptions options)
    : self_(self),
      file_(std::move(file)),
      seats_(file_),
      options_(std::move(options)),
      random_(options_.process ^ std::uint64_t{self.node.value} << 32),
      changes_(options_.rules) {}

void RegisterActor::on_start(TimePoint now, Effects&) {
  started_ = next_poll_at_ = now;
  next_round_at_ = now + random_.up_to(kLeastBackoff);
}

void RegisterActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  std::visit([&](auto& message) { handle(message, envelope.from, now, out); }, envelope.message);
}

// ---- what local actors ask

void RegisterActor::handle(ProposeChange& message, const Address& from, TimePoint, Effects& out) {
  const std::uint64_t id = message.change.id;
  auto added = changes_.add(from, std::move(message.change), message.expires);
  if (!added) out.send(from, ChangeSettled{id, ChangeOutcome::refused, with_addresses(), added.error()});
}

void RegisterActor::handle(ReadRegister& message, const Address& from, TimePoint, Effects& out) {
  if (reads_.size() >= kMaxReads) {
    return out.log(LogLevel::error, "register: too many pending reads; one was dropped");
  }
  reads_.push_back({from, message.token, rounds_begun_});
}

void RegisterActor::handle(Listen&, const Address& from, TimePoint, Effects& out) {
  auto& listeners = options_.listeners;
  // A copy that was removed and added again is a new actor at a known address.
  if (std::find(listeners.begin(), listeners.end(), from) == listeners.end()) listeners.push_back(from);
  if (!isolated_) out.send(from, RegisterReach{isolated_});
  if (ready_) out.send(from, TopologyChanged{with_addresses()});
}

void RegisterActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  RegisterReport report{message.token, isolated_, {}, problem(now)};
  for (const Keeper& keeper : seats_->keepers) {
    const auto heard = heard_.find(keeper.node);
    const Duration silent = now - (heard == heard_.end() ? started_ : heard->second.at);
    report.keepers.push_back(
        {seats_->find_node(keeper.node)->name, reaches(keeper.node, now), in_ms(silent)});
  }
  out.send(from, std::move(report));
}

// ---- a round

TimePoint RegisterActor::round_due_at() const {
  if (round_) return kNever;
  const TimePoint due = is_needed() ? next_round_at_ : kNever;
  return repair_at_ == kNever ? due : std::min(due, std::max(repair_at_, next_round_at_));
}

void RegisterActor::begin_round(TimePoint now, Effects& out) {
  ++rounds_begun_;
  repair_at_ = kNever;
  const Ballot ballot{++highest_counter_, self_.node, options_.rules.fresh_ballots ? options_.process : 0};
  round_.emplace(ballot, known_, *seats_, given_up_, options_.rules);
  round_ends_at_ = now + kRoundTimeout;
  ask_again(now, out);
}

void RegisterActor::ask_again(TimePoint now, Effects& out) {
  ask_again_at_ = now + kAskAgainInterval;
  for (const NodeId node : of_unknown_release())
    out.send(keeper_at(node),
             peer::RegisterPoll{options_.process, kReleasePoll | compat::kFormatQuestions, {}});
  for (const NodeId keeper : round_->silent()) {
    if (round_->accepting()) {
      out.send(keeper_at(keeper), peer::RegisterAccept{round_->ballot(), round_->proposed_bytes()});
    } else {
      out.send(keeper_at(keeper), peer::RegisterPrepare{round_->ballot(), round_->known()});
    }
  }
  ask_casting_voter(out);
}

void RegisterActor::ask_casting_voter(Effects& out) {
  if (const Keeper* voter = round_->casting_voter()) {
    out.send(keeper_at(voter->node),
             peer::RegisterCastingVote{
                 round_->ballot(), {voter->incarnation, voter->since}, round_->proposed_bytes()});
  }
}

void RegisterActor::handle(peer::RegisterPromise& message, const Address& from, TimePoint now, Effects& out) {
  heard(from.node, message.keeper, now);
  if (!round_) return;
  if (auto taken = round_->take(from.node, message); !taken) {
    return out.log(LogLevel::error, "register: the keeper of node " + std::to_string(from.node.value) +
                                        " sent a promise with an invalid topology: " + taken.error().message);
  }
  if (round_->may_propose() || round_->may_finish() || may_begin_anew()) propose(now, out);
}

void RegisterActor::handle(peer::RegisterAccepted& message, const Address& from, TimePoint now,
                           Effects& out) {
  heard(from.node, message.keeper, now);
  if (!round_) return;
  round_->take(from.node, message);
  round_->is_chosen() ? finish_round(out) : ask_casting_voter(out);
}

void RegisterActor::handle(peer::RegisterNack& message, const Address& from, TimePoint now, Effects& out) {
  highest_counter_ = std::max(highest_counter_, message.promised.counter);
  if (!round_) return;
  round_->take(from.node, message);
  if (round_->is_lost()) give_up_round(now, out);
}

void RegisterActor::propose(TimePoint now, Effects& out) {
  if (round_->may_finish()) {
    round_->finish();
    return ask_again(now, out);
  }
  if (!round_->may_propose()) {
    round_->propose(std::make_shared<const Topology>(begun_anew(out)), true);
    return ask_again(now, out);
  }
  const TopologyPtr from = round_->newest();
  if (overrules(*from, now)) return give_up_round(now, out);
  settle(changes_.expire(now), out);
  // Round::may_finish() needs a change of keepers to follow a chosen topology, with nothing on top of it.
  if (!is_known(*from) && (introduces_keeper(*from) || changes_.changes_keepers())) {
    round_->propose(from);
    return ask_again(now, out);
  }
  auto next = std::make_shared<Topology>(successor_of(*from, random_.next() | 1));
  PendingChanges::Settled refused;
  const bool admitted = admit(*next, *from, out);
  const bool changed = changes_.make_in(*next, *from, refused);
  settle(std::move(refused), out);
  // Nothing to change: what is there is proposed again, which settles what an earlier ballot left open.
  round_->propose(admitted || changed ? TopologyPtr(std::move(next)) : from);
  ask_again(now, out);
}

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
  first.allows_one_copy = first.allows_one_copy && first.resilience;
  const TopologyPtr& newest = round_->newest() || file_->change == 0 ? round_->newest() : file_;
  if (newest) {
    first = successor_of(*newest, change);
    first.version += kRestartStep;
    for (ShardInfo& shard : first.shards) {
      shard.in_sync.clear();
      shard.folders.clear();
      shard.epoch = Epoch{first.version};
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

/// Keepers that have promised from a folder that is not the one named are given its place: the others, a
/// majority without them, decide it here.
bool RegisterActor::admit(Topology& next, const Topology& from, Effects& out) const {
  bool any = false;
  for (Keeper& keeper : next.keepers) {
    const auto now = round_->folders().find(keeper.node);
    if (now == round_->folders().end() ||
        now->second.incarnation == find_keeper(from, keeper.node)->incarnation)
      continue;
    keeper.incarnation = now->second.incarnation;
    keeper.since = next.version;
    any = true;
    out.log(LogLevel::warning,
            "keeper " + next.find_node(keeper.node)->name + " has lost its folder; admitting its new one");
  }
  return any;
}

void RegisterActor::finish_round(Effects& out) {
  const Round round = std::move(*round_);
  round_.reset();
  failures_ = 0;
  unclear_polls_ = 0;
  seeks_all_ = false;
  recalled_.clear();
  promised_.reset();
  may_rebuild_until_.reset();
  refuses_bootstrap_ = false;
  given_up_.clear();
  const Balloted chosen{round.ballot(), round.proposed()};
  // First: the world lets go of nodes that are not in it.
  if (round.is_news() || (ready_ && !is_known(*chosen.topology))) push(chosen, *seats_, out);
  learn(chosen, out);
  // The previous keepers cannot rule out what a minority of the new ones has accepted: the next round does.
  if (round.finishes()) return;
  if (!ready_) {
    ready_ = true;
    announce(out);
  }
  settle(changes_.settle(chosen.topology), out);
  std::erase_if(reads_, [&](const Read& read) {
    if (read.rounds_before >= rounds_begun_) return false;
    out.send(read.asker, RegisterRead{read.token, known_.topology});
    return true;
  });
}

void RegisterActor::give_up_round(TimePoint now, Effects& out) {
  if (round_->newest()) promised_ = round_->newest();
  refuses_bootstrap_ = options_.expects_cluster && remembered().change == 0 &&
                       (refuses_bootstrap_ || (round_->may_begin_anew(true) && is_remembered_by_all()));
  if (round_->may_begin_anew(true) || !round_->newest()) seeks_all_ = true;
  if (seeks_all_ && !round_->accepting() && failures_ > 2 && !said_waiting_ && problem(now).empty()) {
    const std::string nodes = awaited();  // none, if the round lost to another node's
    said_waiting_ = !nodes.empty();
    if (said_waiting_) out.log(LogLevel::info, "register: bootstrap is waiting for nodes: " + nodes);
  }
  round_.reset();
  ++failures_;
  const Duration most = std::min(kMostBackoff, kLeastBackoff * (1 << std::min(failures_, 6U)));
  next_round_at_ = now + random_.up_to(most);
}

void RegisterActor::tend_round(TimePoint now, Effects& out) {
  if (round_ && now >= round_ends_at_) give_up_round(now, out);
  if (round_ && now >= ask_again_at_) ask_again(now, out);
  if (now >= round_due_at()) begin_round(now, out);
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
    if (now - heard.at < kIsolatedAfter) folders[node] = heard.identity;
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
  gives_up_at_ = now + kAnswersWithin;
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

/// Keepers that this node has only heard of since the round began are asked by the next one.
bool RegisterActor::may_begin_anew() const {
  if (!round_ || !round_->may_begin_anew(failures_ >= kUntoldRounds) || !is_remembered_by_all()) return false;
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

// ---- learning

/// Once it is ready it tells its listeners; before that, it has only heard of it.
void RegisterActor::learn(const Balloted& chosen, Effects& out) {
  highest_counter_ = std::max(highest_counter_, chosen.ballot.counter);
  if (chosen.ballot <= known_.ballot) return;
  if (known_.topology && chosen.topology->version < known_.topology->version) {
    return out.log(LogLevel::error,
                   "register: the keepers have lost their newest state, and went back from version " +
                       std::to_string(known_.topology->version) + " to " +
                       std::to_string(chosen.topology->version) +
                       ": data folders were restored from older backups");
  }
  const bool is_newer = !known_.topology || chosen.topology->version > known_.topology->version;
  known_ = chosen;
  seats_ = chosen.topology;
  if (!is_newer) return;
  // Consent ends with the loss. A restarted node may only be learning what preceded it.
  if (lost_majority(started_).empty()) may_rebuild_until_.reset();
  settle(changes_.learn(known_.topology), out);
  out.send(keeper_at(self_.node), TopologyChosen{known_.ballot, known_.topology});
  if (ready_ || !options_.rules.read_at_start) return announce(out);
  // The first round may need keepers whose addresses this node did not know when it started.
  if (known_.topology->layout == 0 || known_.topology->version <= file_->version) return;
  for (const Address& listener : options_.listeners) {
    if (listener.role == Role::world) out.send(listener, TopologyChanged{with_addresses()});
  }
}

/// The newest. Until a command changes the layout, with the addresses that this node started with: the
/// cluster may have moved while it was down, by an edit of the file or by --new-hosts.
TopologyPtr RegisterActor::with_addresses() const {
  const TopologyPtr& known = known_.topology;
  if (!known || (known->layout != 0 && known->layout != file_->layout) || known->nodes == file_->nodes)
    return known;
  auto topology = std::make_shared<Topology>(*known_.topology);
  for (NodeInfo& node : topology->nodes) {
    const NodeInfo* in_file = file_->find_node(node.name);
    if (in_file != nullptr && in_file->id == node.id) node = *in_file;
  }
  return topology;
}

void RegisterActor::announce(Effects& out) {
  const TopologyPtr topology = with_addresses();
  for (const Address& listener : options_.listeners) out.send(listener, TopologyChanged{topology});
}

/// To those whom it has left out, too.
void RegisterActor::push(const Balloted& chosen, const Topology& before, Effects& out) {
  const std::string bytes = encode(*chosen.topology);
  std::set<NodeId> nodes;
  for (const Topology* topology : {chosen.topology.get(), &before}) {
    for (const NodeInfo& node : topology->nodes) nodes.insert(node.id);
  }
  nodes.erase(self_.node);
  for (const NodeId node : nodes)
    out.send({node, Role::registrar, {}}, peer::RegisterChosen{chosen.ballot, bytes});
}

void RegisterActor::settle(PendingChanges::Settled settled, Effects& out) {
  for (auto& [asker, message] : settled) {
    // What others got chosen since a round began is newer than its result.
    message.topology = with_addresses();
    out.send(asker, std::move(message));
  }
}

void RegisterActor::handle(peer::RegisterChosen& message, const Address& from, TimePoint, Effects& out) {
  if (message.ballot <= known_.ballot) return;
  const auto topology = read(message.ballot, message.topology);
  if (!topology) {
    return out.log(LogLevel::error, "register: node " + std::to_string(from.node.value) +
                                        " announced an invalid topology: " + topology.error().message);
  }
  learn({message.ballot, *topology}, out);
}

/// As topology_of(). Several keepers tell of the same one.
Result<TopologyPtr> RegisterActor::read(const Ballot& ballot, const std::string& bytes) {
  if (ballot == read_.ballot && read_.topology) return read_.topology;
  auto topology = topology_of(ballot, bytes, known_, file_->id);
  if (topology) read_ = {ballot, *topology};
  return topology;
}

void RegisterActor::begin_poll(TimePoint now, Effects& out) {
  next_poll_at_ = now + (ready_ ? kPollInterval - random_.up_to(kPollInterval / 10) : kFirstPollInterval);
  poll_ = Poll(poll_.request() + 1, known_);
  for (const Keeper& keeper : seats_->keepers) {
    out.send(keeper_at(keeper.node),
             peer::RegisterPoll{options_.process, poll_.request(), poll_.known().ballot});
  }
  // Who has told may know more by now: all keepers that this node knows may have given their seats away
  // since, and left.
  const bool asks_all = isolated_ && now >= recalls_all_at_;
  if (asks_all) recalls_all_at_ = now + kIsolatedAfter;
  if (asks_all || seeks_all_) recall(asks_all, out);
}

void RegisterActor::handle(peer::RegisterState& message, const Address& from, TimePoint now, Effects& out) {
  if (message.process != options_.process) return;
  if ((message.request & kReleasePoll) != 0) {
    unread_formats_[from.node] = message.request & compat::kFormatQuestions;
    if (may_begin_anew()) propose(now, out);
    return;
  }
  answered_.insert(from.node);
  if (!take_in(message, from, now, out)) return;
  if (find_keeper(*seats_, from.node) == nullptr) {
    if (seeks_all_) recalled_.insert(from.node);
    if (may_begin_anew()) propose(now, out);
    return;
  }
  heard(from.node, message.keeper, now);
  if (auto taken = take_vote(message, from.node); !taken) {
    return out.log(LogLevel::error, "register: the keeper of node " + std::to_string(from.node.value) +
                                        " has accepted an invalid topology: " + taken.error().message);
  }
  if (const auto chosen = poll_.chosen(options_.rules)) learn(*chosen, out);
  // It was told when this was chosen; but that may be lost, or a full disk may have kept it from taking it
  // in.
  const Keeper* named = known_.topology ? find_keeper(*known_.topology, from.node) : nullptr;
  if (named == nullptr || named->incarnation != message.keeper.incarnation ||
      named->since <= message.keeper.since)
    return;
  if (from.node == self_.node) {
    out.send(keeper_at(self_.node), TopologyChosen{known_.ballot, known_.topology});
  } else {
    out.send({from.node, Role::registrar, {}}, peer::RegisterChosen{known_.ballot, encode(*known_.topology)});
  }
}

/// An answer to another poll is ignored.
Result<void> RegisterActor::take_vote(const peer::RegisterState& message, NodeId keeper) {
  if (message.request != poll_.request()) return {};
  TopologyPtr accepted;
  if (message.accepted == poll_.known().ballot) {
    accepted = poll_.known().topology;
  } else if (message.accepted != Ballot{}) {
    auto topology = read(message.accepted, message.topology);
    if (!topology) return topology.error();
    accepted = *topology;
  }
  poll_.take(keeper, message, accepted);
  return {};
}

/// What a node has of the register, if that is news. A keeper votes only for what names it, so anything else
/// was chosen. False: there is more to ask before its answer says anything.
bool RegisterActor::take_in(const peer::RegisterState& message, const Address& from, TimePoint now,
                            Effects& out) {
  if (message.accepted <= known_.ballot) return true;
  const auto topology = read(message.accepted, message.topology);
  if (!topology) {
    out.log(LogLevel::error, "register: node " + std::to_string(from.node.value) +
                                 " has saved an invalid topology: " + topology.error().message);
    return false;
  }
  if (find_keeper(**topology, from.node) == nullptr) {
    learn({message.accepted, *topology}, out);
    if (round_ && !round_->accepting()) give_up_round(now, out);  // it was made from something older
    return true;
  }
  if (find_keeper(*seats_, from.node) != nullptr) return true;
  seats_ = *topology;  // it has got a keeper's seat since: those that it knows are asked next
  return false;
}

/// Of the last poll, when its time is over.
void RegisterActor::judge_poll(TimePoint now, Effects& out) {
  const std::string waits_for = problem(now);
  if (std::exchange(logged_problem_, waits_for) != waits_for && !waits_for.empty())
    out.log(LogLevel::error, "register: " + waits_for);
  if (const auto chosen = poll_.chosen(options_.rules)) overrules(*chosen->topology, now);
  if (!ready_ || poll_.answers() < majority()) return;
  const std::size_t strangers = poll_.strangers(*known_.topology).size();
  if (const auto chosen = poll_.chosen(options_.rules)) {
    unclear_polls_ = 0;
    // A majority that has something older than was known when it was asked: keepers' folders were put back
    // from a copy. The next round tells them.
    const bool went_back = poll_.is_old(*chosen) && options_.rules.never_older;
    if (strangers > 0 || went_back) want_repair(now);
    // They are not empty, and act on their older state. Waiting would let two histories serve.
    if (went_back && !lost_majority(now).empty()) allow_rebuild(now);
    return;
  }
  ++unclear_polls_;
  if (unclear_polls_ >= kMostUnclearPolls) want_repair(now);
}

void RegisterActor::want_repair(TimePoint now) {
  if (repair_at_ == kNever) repair_at_ = now + random_.up_to(kRepairSpread);
}

void RegisterActor::heard(NodeId keeper, const peer::KeeperIdentity& identity, TimePoint now) {
  heard_[keeper] = {now, identity};
}

/// One that has another folder now does not count until it is admitted.
bool RegisterActor::reaches(NodeId keeper, TimePoint now) const {
  const auto heard = heard_.find(keeper);
  if (heard == heard_.end() || now - heard->second.at >= kIsolatedAfter) return false;
  if (!known_.topology) return !contains(lost_majority(now), keeper);
  return counts(*known_.topology, keeper, heard->second.identity, options_.rules);
}

void RegisterActor::watch_reach(TimePoint now, Effects& out) {
  const auto reached =
      std::count_if(heard_.begin(), heard_.end(), [&](const auto& one) { return reaches(one.first, now); });
  const bool isolated = static_cast<std::size_t>(reached) < majority();
  if (isolated == isolated_) return;
  isolated_ = isolated;
  for (const Address& listener : options_.listeners) out.send(listener, RegisterReach{isolated_});
}

// ---- time

void RegisterActor::on_turn_end(TimePoint now, Effects& out) {
  if (now >= gives_up_at_) give_up_silent(out);
  if (now >= may_rebuild_until_.value_or(kNever)) may_rebuild_until_.reset();
  settle(changes_.expire(now), out);
  tend_round(now, out);
  if (now >= next_poll_at_) {
    judge_poll(now, out);
    begin_poll(now, out);
  }
  watch_reach(now, out);
}

TimePoint RegisterActor::wake_at() const {
  const TimePoint round = round_ ? std::min(round_ends_at_, ask_again_at_) : round_due_at();
  return std::min({round, next_poll_at_, gives_up_at_});
}

}  // namespace dkv
