// One attempt of a proposer, at one ballot: ask all keepers to promise, find the newest topology that was
// accepted, propose one made from it, ask all keepers to accept that. A value that only counts; sending and
// waiting are RegisterProposer's.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/keeper/quorum.hpp"

namespace dkv {

/// A topology, and a ballot at which it was accepted or chosen.
struct Balloted {
  Ballot ballot;
  TopologyPtr topology;  // nullptr: none
};

class Round {
 public:
  /// `known` is what its prepare names, and the newest that was accepted anywhere as far as this node knows:
  /// the keepers may have forgotten it. No topology counts whose history is earlier than that of `latest`.
  /// `seats` names the keepers that are asked first; nodes that were given up are not asked.
  Round(const Ballot& ballot, Balloted known, Balloted latest, const Topology& seats, std::set<NodeId> given_up,
        const RegisterRules& rules);

  const Ballot& ballot() const { return ballot_; }
  /// What the answers may leave out.
  const Ballot& known() const { return known_.ballot; }
  bool accepting() const { return !bytes_.empty(); }

  /// Anything that is no answer to this round, or came before, is ignored. Errors: bad_request, a keeper gave
  /// what is no topology of this cluster; its answer does not count.
  Result<void> take(NodeId keeper, const peer::RegisterPromise& promise);
  void take(NodeId keeper, const peer::RegisterAccepted& accepted);
  void take(NodeId keeper, const peer::RegisterNack& nack);

  /// Enough has been promised for a proposal that is made from newest(): by a majority of its keepers.
  bool may_propose() const;
  /// Every keeper has promised, and too few of them are those that newest() names, or nothing was ever
  /// accepted: the register may begin, or begin anew, if no node knows more (R21). A keeper that does not know
  /// of its seat has lost nothing, and is told soon; `counts_unaware`: nobody is left who could tell it.
  bool may_begin_anew(bool counts_unaware) const;
  /// newest() names new keepers that nobody has informed. A majority of its keepers, the new ones included,
  /// has promised, so nothing was chosen after it: the previous keepers may decide it once more.
  bool may_finish() const;
  /// The newest accepted topology; nullptr at the register's beginning.
  const TopologyPtr& newest() const { return newest_.topology; }
  const Ballot& newest_ballot() const { return newest_.ballot; }
  /// The keepers' folders, as they say now.
  const std::map<NodeId, peer::KeeperIdentity>& folders() const { return folders_; }

  /// Begins the second phase. What begins anew is decided by the keepers that it names itself.
  void propose(TopologyPtr next, bool begins_anew = false);
  void finish();
  bool finishes() const { return finished_by_ != nullptr; }
  const TopologyPtr& proposed() const { return proposed_; }
  /// Others may not have heard of what was proposed.
  bool is_news() const { return finishes() || proposed_ != newest_.topology; }
  const std::string& proposed_bytes() const { return bytes_; }
  /// It was accepted by a majority of the keepers of the topology that it was made from: for good.
  bool is_chosen() const;
  /// The keeper that the proposal replaces, once a single vote is missing (C3); otherwise nullptr.
  const Keeper* casting_voter() const;

  /// So many have refused that no majority is left.
  bool is_lost() const;
  /// Who has not answered in this phase.
  std::vector<NodeId> silent() const;

 private:
  /// Whose keepers decide: those of the topology that the proposal is made from.
  const Topology& electorate() const {
    return begins_anew_ ? *proposed_ : finished_by_ ? *finished_by_ : *newest_.topology;
  }
  std::size_t keepers() const { return asked_.size(); }
  void ask_keepers_of(const Topology& topology);
  void consider(Balloted accepted);
  bool has_unaware_keeper() const;
  TopologyPtr previous_keepers() const;

  Ballot ballot_;
  Balloted known_;
  Balloted latest_;
  std::uint64_t cluster_;
  /// The keepers' nodes, as far as any topology names them that this round has heard of.
  std::set<NodeId> asked_;
  std::set<NodeId> given_up_;
  RegisterRules rules_;
  Balloted newest_;
  std::map<NodeId, peer::KeeperIdentity> folders_;   // that promised
  std::map<NodeId, peer::KeeperIdentity> accepted_;  // that accepted
  std::set<NodeId> refused_;
  TopologyPtr proposed_;
  std::string bytes_;
  bool begins_anew_ = false;
  TopologyPtr finished_by_;  // see previous_keepers()
};

/// The topology in a keeper's answer: what was accepted at `ballot`, its bytes left out where that is
/// `known`. Errors: bad_request, wrong_version.
Result<TopologyPtr> topology_of(const Ballot& ballot, const std::string& bytes, const Balloted& known,
                                std::uint64_t cluster);

}  // namespace dkv
