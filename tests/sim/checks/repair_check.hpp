// Checks rules D2 and D3: a copy is set aside only after a sound primary has answered its report, and only
// when the register no longer counts on it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

class RepairCheck {
 public:
  explicit RepairCheck(SimWorld& world) : world_(world) {}

  void on_release(const Address& address);
  /// Each returns a violation, or an empty string.
  std::string observe(const Envelope& envelope);
  std::string on_rebuild(NodeId node, ShardId shard);
  /// The copy was given up for a snapshot, and neither for known damage nor at a request.
  bool is_only_behind(NodeId node, ShardId shard) const {
    return behind_.contains({node, Role::member, shard});
  }

 private:
  using Attempt = std::tuple<Address, std::uint64_t, NodeId>;  // the reporter, its process, and the primary

  SimWorld& world_;
  /// The primary's store, if it was damaged when the first report arrived.
  std::map<Attempt, std::shared_ptr<SimStore>> damaged_sources_;
  std::set<Address> checked_;
  std::set<Address> behind_;  // when they were released
};

}  // namespace dkv::sim
