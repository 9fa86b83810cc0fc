#include "actors/keeper/register_learner.hpp"

#include <algorithm>
#include <set>

#include "topology/codec.hpp"

namespace dkv {

namespace {

constexpr Duration kPollInterval = 1s;
constexpr Duration kFirstPollInterval = 200ms;  // until it is ready
/// After so many polls that show no majority at one ballot, something was left half done.
constexpr unsigned kMostUnclearPolls = 2;

}  // namespace

RegisterLearner::RegisterLearner(NodeId self, TopologyPtr file, const RegisterOptions& options,
                                 SplitMix64& random)
    : self_(self),
      options_(options),
      random_(random),
      listeners_(options.listeners),
      file_(std::move(file)),
      seats_(file_),
      latest_{{}, file_} {}

TopologyPtr RegisterLearner::with_addresses() const {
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

Result<TopologyPtr> RegisterLearner::read(const Ballot& ballot, const std::string& bytes) {
  if (ballot == read_.ballot && read_.topology) return read_.topology;
  auto topology = topology_of(ballot, bytes, known_, file_->id);
  if (topology) read_ = {ballot, *topology};
  return topology;
}

bool RegisterLearner::learn(const Balloted& chosen, Effects& out) {
  const RegisterRules& rules = options_.rules;
  if (supersedes(latest_.topology, chosen.topology, rules)) return false;
  if (known_.topology && !supersedes(chosen.topology, known_.topology, rules)) {
    const std::uint64_t from = known_.topology->version;
    const std::uint64_t to = chosen.topology->version;
    const bool is_later = chosen.ballot > known_.ballot;
    if (is_later ? to < from : to > from) {
      out.log(LogLevel::error, "register: some keepers have lost their newest state, and the versions " +
                                   std::to_string(from) + " and " + std::to_string(to) +
                                   " conflict: data folders were restored from older backups");
    }
    if (to < from || (!is_later && (to == from || !rules.spread_newest))) return false;
  }
  const bool is_other = !is_known(*chosen.topology) || chosen.topology->version != known_.topology->version;
  known_ = latest_ = chosen;
  seats_ = chosen.topology;
  return is_other;
}

bool RegisterLearner::note_history(const Balloted& accepted, Effects& out) {
  if (!supersedes(accepted.topology, latest_.topology, options_.rules)) return false;
  if (announced_) out.log(LogLevel::info, "register: it has been rebuilt; this node follows the new history");
  latest_ = accepted;
  seats_ = accepted.topology;
  return true;
}

std::uint64_t RegisterLearner::version_to_exceed() const {
  if (!announced_ || is_known(*announced_) || known_.topology->version > announced_->version) return 0;
  return announced_->version;
}

void RegisterLearner::note_introduction(NodeId node, const std::string& bytes) {
  const auto topology = topology_of({}, bytes, {}, file_->id);
  if (!topology || !*topology || !options_.rules.pass_outsiders) return;
  if ((*topology)->find_node(node) != nullptr && !supersedes(*topology, latest_.topology, options_.rules))
    introduced_versions_[node] = (*topology)->version;
}

std::uint64_t RegisterLearner::version_of_outsiders(const Topology& topology) const {
  std::uint64_t highest = 0;
  for (const auto& [node, version] : introduced_versions_) {
    if (topology.find_node(node) == nullptr) highest = std::max(highest, version);
  }
  return highest;
}

// ---- reports

void RegisterLearner::become_ready(Effects& out) {
  if (!std::exchange(ready_, true)) announce(out);
}

void RegisterLearner::add_listener(const Address& listener) {
  // A copy that was removed and added again is a new actor at a known address.
  if (std::ranges::find(listeners_, listener) == listeners_.end()) listeners_.push_back(listener);
}

void RegisterLearner::publish(Effects& out) {
  out.send(keeper_at(self_), TopologyChosen{known_.ballot, known_.topology});
  if (ready_ || !options_.rules.read_at_start) return announce(out);
  // The first round may need keepers whose addresses this node did not know when it started.
  if (known_.topology->layout == 0 || known_.topology->version <= file_->version) return;
  for (const Address& listener : listeners_) {
    if (listener.role == Role::world) out.send(listener, TopologyChanged{with_addresses()});
  }
}

void RegisterLearner::announce(Effects& out) {
  if (version_to_exceed() != 0 || has_old_format()) return;
  announced_ = known_.topology;
  const TopologyPtr topology = with_addresses();
  for (const Address& listener : listeners_) out.send(listener, TopologyChanged{topology});
}

void RegisterLearner::on_round_chosen(const Round& round, Effects& out) {
  unclear_polls_ = 0;
  if (!round.is_news() && (!ready_ || is_known(*round.proposed()))) return;
  const std::string bytes = encode(*round.proposed());
  std::set<NodeId> nodes;
  for (const Topology* topology : {round.proposed().get(), seats_.get()}) {
    for (const NodeInfo& node : topology->nodes) nodes.insert(node.id);
  }
  nodes.erase(self_);
  for (const NodeId node : nodes)
    out.send({node, Role::registrar, {}}, peer::RegisterChosen{round.ballot(), bytes});
}

void RegisterLearner::remind(NodeId keeper, const peer::KeeperIdentity& identity, Effects& out) const {
  const Keeper* named = known_.topology ? find_keeper(*known_.topology, keeper) : nullptr;
  if (named == nullptr || named->incarnation != identity.incarnation || named->since <= identity.since)
    return;
  send_known(keeper, out);
}

void RegisterLearner::send_known(NodeId node, Effects& out) const {
  if (node == self_) {
    out.send(keeper_at(self_), TopologyChosen{known_.ballot, known_.topology});
  } else {
    out.send({node, Role::registrar, {}}, peer::RegisterChosen{known_.ballot, encode(*known_.topology)});
  }
}

// ---- polls

void RegisterLearner::begin_poll(TimePoint now, Effects& out) {
  next_poll_at_ = now + (ready_ ? kPollInterval - random_.up_to(kPollInterval / 10) : kFirstPollInterval);
  // G6: a poll is repeated until a majority has answered it, so that late answers count.
  const bool is_open = poll_.request() != 0 && poll_.answers() < majority() && options_.rules.wait_for_slow;
  if (!is_open) poll_ = Poll(poll_.request() + 1, known_);
  for (const Keeper& keeper : seats_->keepers) {
    out.send(keeper_at(keeper.node),
             peer::RegisterPoll{options_.process, poll_.request(), poll_.known().ballot});
  }
}

Result<void> RegisterLearner::take_vote(const peer::RegisterState& message, NodeId keeper) {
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

bool RegisterLearner::judge_poll() {
  if (!ready_ || poll_.answers() < majority()) return false;
  const auto chosen = polled();
  if (!chosen) return ++unclear_polls_ >= kMostUnclearPolls;
  unclear_polls_ = 0;
  if (version_of_outsiders(*known_.topology) >= known_.topology->version) return true;
  return (poll_.is_old(*chosen) && options_.rules.never_older) || !poll_.strangers(*latest_.topology).empty();
}

}  // namespace dkv
