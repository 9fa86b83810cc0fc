// The settings that the parts of a registrar share.
#pragma once

#include <cstdint>
#include <vector>

#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

struct RegisterOptions {
  std::uint64_t process = 0;  // different in every run: makes its ballots its own
  RegisterRules rules;
  std::vector<Address> listeners;  // local: get TopologyChanged and RegisterReach; others ask by Listen
  /// A cluster that this node bootstraps has the newest topology format that all its nodes read.
  bool starts_with_transactions = false;
  bool expects_cluster = false;  // this node never bootstraps one
};

inline Address keeper_at(NodeId node) { return {node, Role::keeper, {}}; }

}  // namespace dkv
