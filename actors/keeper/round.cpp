#include "actors/keeper/round.hpp"

#include <algorithm>

#include "topology/codec.hpp"

namespace dkv {

namespace {

using Folders = std::map<NodeId, peer::KeeperIdentity>;

std::size_t count(const Topology& topology, const Folders& folders, const RegisterRules& rules) {
  return static_cast<std::size_t>(std::count_if(folders.begin(), folders.end(), [&](const auto& one) {
    return counts(topology, one.first, one.second, rules);
  }));
}

}  // namespace

Result<TopologyPtr> topology_of(const Ballot& ballot, const std::string& bytes, const Balloted& known,
                                std::uint64_t cluster) {
  if (bytes.empty() && ballot == known.ballot) return known.topology;
  auto topology = decode_topology(bytes);
  if (!topology) return topology.error();
  if (topology->id != cluster) return Error{Errc::bad_request, "the topology belongs to another cluster"};
  return std::make_shared<const Topology>(std::move(*topology));
}

Round::Round(const Ballot& ballot, Balloted known, Balloted latest, const Topology& seats,
             std::set<NodeId> given_up, const RegisterRules& rules)
    : ballot_(ballot),
      known_(std::move(known)),
      latest_(std::move(latest)),
      cluster_(seats.id),
      given_up_(std::move(given_up)),
      rules_(rules) {
  if (rules_.never_older) newest_ = known_;
  if (supersedes(latest_.topology, newest_.topology, rules_)) newest_ = latest_;
  ask_keepers_of(seats);
}

void Round::ask_keepers_of(const Topology& topology) {
  for (const Keeper& keeper : topology.keepers) {
    if (!given_up_.contains(keeper.node)) asked_.insert(keeper.node);
  }
}

Result<void> Round::take(NodeId keeper, const peer::RegisterPromise& promise) {
  if (promise.ballot != ballot_ || accepting() || !asked_.contains(keeper)) return {};
  if (promise.accepted > newest_.ballot || (promise.accepted != newest_.ballot && !promise.topology.empty())) {
    const auto topology = topology_of(promise.accepted, promise.topology, known_, cluster_);
    if (!topology) return topology.error();
    consider({promise.accepted, *topology});
  }
  folders_[keeper] = promise.keeper;
  return {};
}

/// Ballots order only the topologies of one history.
void Round::consider(Balloted accepted) {
  if (supersedes(latest_.topology, accepted.topology, rules_)) {
    if (!newest_.topology) newest_ = latest_;
    return;
  }
  const bool is_later = supersedes(accepted.topology, newest_.topology, rules_);
  if (!is_later && (accepted.ballot <= newest_.ballot || supersedes(newest_.topology, accepted.topology, rules_)))
    return;
  ask_keepers_of(*accepted.topology);
  // A version below the known one was made by keepers whose folders had been put back from an older copy.
  const bool went_back = rules_.never_older && known_.topology &&
                         accepted.topology->version < known_.topology->version &&
                         !supersedes(accepted.topology, known_.topology, rules_);
  if (!went_back) newest_ = std::move(accepted);
}

void Round::take(NodeId keeper, const peer::RegisterAccepted& accepted) {
  if (accepted.ballot == ballot_ && accepting()) accepted_[keeper] = accepted.keeper;
}

void Round::take(NodeId keeper, const peer::RegisterNack& nack) {
  if (nack.ballot == ballot_) refused_.insert(keeper);
}

bool Round::may_propose() const {
  if (accepting() || !newest_.topology) return false;
  return count(*newest_.topology, folders_, rules_) >= majority_of(newest_.topology->keepers.size(), rules_);
}

/// It has its folder, and its seat since later than it knows. Who knows that this was chosen tells it.
bool Round::has_unaware_keeper() const {
  return newest_.topology && std::any_of(folders_.begin(), folders_.end(), [&](const auto& one) {
    const Keeper* named = find_keeper(*newest_.topology, one.first);
    return named != nullptr && named->incarnation == one.second.incarnation && named->since > one.second.since;
  });
}

bool Round::may_begin_anew(bool counts_unaware) const {
  return !accepting() && !may_propose() && folders_.size() == keepers() &&
         (counts_unaware || !has_unaware_keeper());
}

bool Round::may_finish() const {
  if (accepting() || may_propose() || !has_unaware_keeper()) return false;
  const auto& seats = newest_.topology->keepers;
  const auto promised =
      static_cast<std::size_t>(std::count_if(seats.begin(), seats.end(), [&](const Keeper& seat) {
        const auto folder = folders_.find(seat.node);
        return folder != folders_.end() && folder->second.incarnation == seat.incarnation;
      }));
  if (promised < majority_of(seats.size(), rules_) && folders_.size() < keepers()) return false;
  const TopologyPtr before = previous_keepers();
  return before && count(*before, folders_, rules_) >= majority_of(before->keepers.size(), rules_);
}

/// A topology with the keepers from before newest(), or null if this round cannot tell them. A change of
/// keepers never skips a version. Only a sole keeper can become a minority in one step, so its companions
/// need not be remembered.
TopologyPtr Round::previous_keepers() const {
  const Topology& newest = *newest_.topology;
  if (known_.topology && known_.topology->version + 1 == newest.version) return known_.topology;
  auto before = std::make_shared<Topology>(newest);
  std::erase_if(before->keepers, [&](const Keeper& keeper) { return keeper.since == newest.version; });
  return before->keepers.size() == 1 && newest.keepers.size() > 1 ? before : nullptr;
}

void Round::finish() {
  finished_by_ = previous_keepers();
  propose(newest_.topology);
}

void Round::propose(TopologyPtr next, bool begins_anew) {
  begins_anew_ = begins_anew;
  bytes_ = encode(*next);
  proposed_ = std::move(next);
  refused_.clear();
}

bool Round::is_chosen() const {
  return accepting() &&
         count(electorate(), accepted_, rules_) >= majority_of(electorate().keepers.size(), rules_);
}

const Keeper* Round::casting_voter() const {
  if (accepted_.empty() || !rules_.casting_vote) return nullptr;
  const Topology& voters = electorate();
  if (count(voters, accepted_, rules_) + 1 != majority_of(voters.keepers.size(), rules_)) return nullptr;
  for (const Keeper& keeper : voters.keepers) {
    if (find_keeper(*proposed_, keeper.node) == nullptr) return &keeper;
  }
  return nullptr;
}

bool Round::is_lost() const {
  const bool needs_all = !accepting() && !newest_.topology;
  return refused_.size() > (needs_all ? 0 : keepers() - majority_of(keepers(), rules_));
}

std::vector<NodeId> Round::silent() const {
  std::vector<NodeId> nodes;
  const Folders& answered = accepting() ? accepted_ : folders_;
  for (const NodeId keeper : asked_) {
    if (!answered.contains(keeper) && !refused_.contains(keeper)) nodes.push_back(keeper);
  }
  return nodes;
}

}  // namespace dkv
