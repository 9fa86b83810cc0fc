// Finds the seed or scenario that notices a mutation.
#include "tests/sim/mutations.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"

namespace dkv::sim {

namespace {
backup::Rules backup_rules_of(const Mutation& mutation) {
  backup::Rules rules;
  if (mutation.backup_rule != nullptr) rules.*mutation.backup_rule = SafetyRule::disabled();
  return rules;
}

std::optional<Noticed> by_seed(const Mutation& mutation, std::uint64_t seed) {
  FailoverOptions options;
  options.seed = seed;
  options.breaks = mutation.breaks;
  options.repeats = mutation.repeats;
  options.watches = mutation.watches;
  options.backups = mutation.backup_rule != nullptr;
  options.backup_rules = backup_rules_of(mutation);
  const FailoverResult result = mutation.folders        ? run_folders(options)
                                : mutation.layout       ? run_layout(options)
                                : mutation.transactions ? run_transactions(options)
                                                        : run_failover(options);
  if (result.violations.empty()) return std::nullopt;
  const std::string flag = mutation.folders        ? "--folders "
                           : mutation.layout       ? "--layout "
                           : mutation.transactions ? "--transactions "
                                                   : "";
  return Noticed{flag + "seed " + std::to_string(seed), result.violations[0]};
}

/// A script aims at a short window, which the threads and delays of some seeds miss.
std::optional<Noticed> by_scenario(const Mutation& mutation) {
  constexpr std::uint64_t kSeeds = 8;
  HolderRules holder_rules;
  if (mutation.holder_rule != nullptr) holder_rules.*mutation.holder_rule = SafetyRule::disabled();
  Scenario scenario = *find_scenario(mutation.scenario);
  for (const std::uint64_t first = scenario.seed; scenario.seed < first + kSeeds; ++scenario.seed) {
    const FailoverResult result =
        run_scenario(scenario, mutation.breaks, backup_rules_of(mutation), holder_rules);
    if (result.violations.empty()) continue;
    if (scenario.seed == first) return Noticed{scenario.name, result.violations[0]};
    // Only the first seed is known to hold with the rule.
    if (run_scenario(scenario).violations.empty())
      return Noticed{scenario.name + (" seed " + std::to_string(scenario.seed)), result.violations[0]};
  }
  return std::nullopt;
}
}  // namespace

std::optional<Noticed> notice(const Mutation& mutation, std::uint64_t first, std::uint64_t count) {
  if (mutation.scenario != nullptr) return by_scenario(mutation);
  if (auto noticed = by_seed(mutation, mutation.seed)) return noticed;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    if (auto noticed = by_seed(mutation, seed)) return noticed;
  }
  return std::nullopt;
}

}  // namespace dkv::sim
