// Reports the use of a node's budgets, and notices those that hold requests up.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "actors/flow/memory_plan.hpp"
#include "actors/runtime/time.hpp"
#include "messages/condition.hpp"

namespace dkv {

struct BudgetLevel {
  std::string_view name;
  std::uint64_t limit = 0;
  std::uint64_t used = 0;
  std::uint64_t waiting = 0;
  std::uint64_t refusals = 0;
  /// The largest holder. It is named only during a shortage, so that a metric does not get every client as a
  /// label.
  std::string holder{};
  std::uint64_t held = 0;
};

/// Thread-safe.
class BudgetMonitor {
 public:
  /// A shorter shortage is ordinary queueing.
  static constexpr Duration kLastingShortage = 3s;
  /// A budget that stays nearly full counts as short for so long after a refusal.
  static constexpr Duration kRefusalMemory = 10s;

  /// Watches the counted rows of the memory plan.
  explicit BudgetMonitor(NodeBudgets budgets);

  /// Also watches a budget that counts something else. `unit` is a plural, such as "scans". The texts must be
  /// literals.
  void add(std::string_view name, std::string_view unit, BudgetPtr budget);
  /// Also watches OutcomeBudgets::senders. It has no fixed limit, so levels() omits it.
  void add_outcomes(BudgetPtr budget);
  /// Call about once a second.
  void sample(TimePoint now);

  std::vector<BudgetLevel> levels() const;
  /// For NodeStatus::problems: one for each lasting shortage.
  std::vector<NodeCondition> problems() const;

 private:
  enum class Kind : std::uint8_t { memory, count, outcomes };
  struct Watched {
    std::string_view name;
    std::string_view contents;
    BudgetPtr budget;
    Kind kind = Kind::memory;
    std::uint64_t refusals = 0;  // at the last sample
    TimePoint refuses_until{};
    TimePoint short_since = kNever;
    bool is_lasting = false;
  };

  BudgetLevel level_of(const Watched& watched) const;
  Explanation problem_of(const Watched& watched) const;

  const NodeBudgets budgets_;
  mutable std::mutex mutex_;  // guards watched_
  std::vector<Watched> watched_;
};

}  // namespace dkv
