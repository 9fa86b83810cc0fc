// The mutation table: for each safety rule, ways to break just that rule, and by which seed of the
// random lives, or which scenario, that is noticed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tests/sim/runs/presets.hpp"

namespace dkv::sim {

struct Mutation {
  const char* rule;
  const char* what;
  void (*breaks)(NodeOptions& options) = nullptr;
  std::uint64_t seed = 0;  // of a random life that notices it, when it was last looked for; 0: too rare there
  const char* scenario = nullptr;  // then: that notices it
  bool repeats = false;            // with clients who send writes again
  bool folders = false;            // the lives are those in which folders are lost and set back
  bool watches = false;            // with clients who watch
  bool layout = false;             // the runs are those with layout commands
  SafetyRule backup::Rules::*backup_rule = nullptr;  // that is off; the runs have a backup
  bool transactions = false;                         // the runs are those with transactions
  SafetyRule HolderRules::*holder_rule = nullptr;    // that is off, in a scenario
};

const std::vector<Mutation>& mutations();

struct Noticed {
  std::string how;   // "seed 7", or a scenario's name
  std::string what;  // the first violation
};
/// The known seed is tried first, and then `count` seeds from `first`.
std::optional<Noticed> notice(const Mutation& mutation, std::uint64_t first, std::uint64_t count);

}  // namespace dkv::sim
