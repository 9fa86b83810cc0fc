// How the registrar learns what was chosen, tells others, and polls the keepers.
#include <algorithm>

#include "actors/keeper/register_actor.hpp"
#include "messages/compat.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {

constexpr Duration kPollInterval = 1s;
constexpr Duration kFirstPollInterval = 200ms;  // until it is ready
/// All nodes see at once that a repair is needed; one of them is enough.
constexpr Duration kRepairSpread = 1s;
/// After so many polls that show no majority at one ballot, something was left half done.
constexpr unsigned kMostUnclearPolls = 2;

}  // namespace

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
  stuck_ = {};  // this node can now tell the new keepers itself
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
  // G6: a poll is repeated until a majority has answered it, so that late answers count.
  const bool is_open = poll_.request() != 0 && poll_.answers() < majority() && options_.rules.wait_for_slow;
  if (!is_open) poll_ = Poll(poll_.request() + 1, known_);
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

/// A slow keeper answers nothing while it syncs for this node's rounds.
Duration RegisterActor::longest_silence(NodeId keeper) const {
  return is_needed() ? std::max(kIsolatedAfter, keeper_times_.patience({keeper})) : kIsolatedAfter;
}

/// One that has another folder now does not count until it is admitted.
bool RegisterActor::reaches(NodeId keeper, TimePoint now) const {
  const auto heard = heard_.find(keeper);
  if (heard == heard_.end() || now - heard->second.at >= longest_silence(keeper)) return false;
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

}  // namespace dkv
