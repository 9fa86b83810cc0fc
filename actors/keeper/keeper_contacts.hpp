// When each keeper last answered this node, and from which folder.
#pragma once

#include <map>

#include "actors/keeper/register_proposer.hpp"

namespace dkv {

class KeeperContacts {
 public:
  using Folders = std::map<NodeId, peer::KeeperIdentity>;

  /// One poll may be lost; a third without answers in a row is isolation.
  static constexpr Duration kIsolatedAfter = 2500ms;

  /// `proposer` knows how slow the keepers are, and must outlive it.
  explicit KeeperContacts(const RegisterProposer& proposer) : proposer_(proposer) {}

  void start(TimePoint now) { started_ = now; }
  void heard(NodeId keeper, const peer::KeeperIdentity& identity, TimePoint now) {
    heard_[keeper] = {now, identity};
  }

  /// The time since the keeper's last answer, or since start().
  Duration silence(NodeId keeper, TimePoint now) const;
  /// The keepers that have not been silent for too long.
  Folders recent(TimePoint now) const;
  /// All keepers that have answered this process.
  Folders all() const { return recent(started_); }

 private:
  struct Heard {
    TimePoint at;
    peer::KeeperIdentity identity;
  };

  Duration longest_silence(NodeId keeper) const;

  const RegisterProposer& proposer_;
  std::map<NodeId, Heard> heard_;
  TimePoint started_{};
};

}  // namespace dkv
