// Stores the addresses from --new-hosts in the register, so that an empty node does not learn the old ones.
//
// It waits until every node has answered. So a mistyped or outdated list is not stored, and neither is that
// of a copied cluster which still calls nodes of its original. It leaves a cluster with its first layout
// alone: there each node takes the addresses from its own topology file.
#pragma once

#include <optional>
#include <set>

#include "actors/keeper/register_learner.hpp"
#include "topology/change.hpp"

namespace dkv {

class AddressUpdate {
 public:
  /// The arguments must outlive it.
  AddressUpdate(const RegisterOptions& options, const RegisterLearner& learner, SplitMix64& random)
      : options_(options), learner_(learner), random_(random) {}

  /// Asks the nodes that have not answered yet, if the register lacks the addresses.
  void ask_nodes(Effects& out) const;
  /// Returns the change to propose, at most once. Only another change of the layout can overtake it.
  std::optional<TopologyChange> on_answer(NodeId node);

 private:
  bool is_needed() const;

  const RegisterOptions& options_;
  const RegisterLearner& learner_;
  SplitMix64& random_;
  std::set<NodeId> answered_;
  bool is_proposed_ = false;
};

}  // namespace dkv
