// The settings that the parts of a registrar share.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

struct RegisterOptions {
  std::uint64_t process = 0;  // different in every run: makes its ballots its own
  RegisterRules rules;
  std::vector<Address> listeners;  // local: get TopologyChanged and RegisterReach; others ask by Listen
  bool expects_cluster = false;    // this node never bootstraps one
  /// U2: whether no node of an unsupported release is running. Called only while the register has an older
  /// format, and must not wait.
  std::function<bool()> may_raise_format = [] { return true; };
  /// B11: reads the system's clock, for the first version of a new cluster. Without it, that is 1.
  std::function<Duration()> unix_time{};
};

inline Address keeper_at(NodeId node) { return {node, Role::keeper, {}}; }

}  // namespace dkv
