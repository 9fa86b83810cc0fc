// What a node passes to each of its members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "actors/member/lease_timing.hpp"
#include "actors/member/node_verdicts.hpp"
#include "actors/member/rules.hpp"
#include "actors/primary/primary_options.hpp"
#include "actors/replica/replica_state.hpp"

namespace dkv {

struct MemberOptions {
  CopyOptions copy;
  PrimaryOptions primary;
  ReplicaOptions replica;
  LeaseTiming timing;
  std::uint64_t process = 0;      // different in every run
  std::uint64_t incarnation = 0;  // of this member's folder: made with it, never 0
  MemberRules rules;
  /// R18: from its start, when its process is one of several that crashed soon.
  Duration lets_others_go_first{0};
  /// Shared by the members of one process.
  std::shared_ptr<NodeVerdicts> verdicts = std::make_shared<NodeVerdicts>();
  std::size_t routers = 1;         // of its node
  std::uint64_t node_process = 0;  // like `process`, but the same for all members of the node
};

}  // namespace dkv
