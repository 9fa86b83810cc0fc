#include "gateway/server/node/memory/budget_monitor.hpp"

#include <algorithm>
#include <utility>

#include "messages/explanation.hpp"
#include "messages/text/size_text.hpp"

namespace dkv {

BudgetMonitor::BudgetMonitor(NodeBudgets budgets) : budgets_(std::move(budgets)) {
  for (const PlanRow& row : memory_plan()) {
    if (row.kind != PlanRow::Kind::estimated) watched_.push_back({row.name, row.contents, budgets_[row.use]});
  }
}

void BudgetMonitor::add(std::string_view name, std::string_view unit, BudgetPtr budget) {
  const std::lock_guard lock(mutex_);
  watched_.push_back({name, unit, std::move(budget), Kind::count});
}

void BudgetMonitor::add_outcomes(BudgetPtr budget) {
  const std::lock_guard lock(mutex_);
  watched_.push_back({"outcomes", {}, std::move(budget), Kind::outcomes});
}

void BudgetMonitor::sample(TimePoint now) {
  const std::lock_guard lock(mutex_);
  for (Watched& watched : watched_) {
    const Budget& budget = *watched.budget;
    const std::uint64_t refusals = budget.refusals();
    const bool has_refused = std::exchange(watched.refusals, refusals) != refusals;
    if (has_refused) watched.refuses_until = now + kRefusalMemory;
    const bool is_nearly_full = watched.kind == Kind::outcomes || budget.available() <= budget.limit() / 4;
    const bool would_refuse = now < watched.refuses_until && is_nearly_full;
    // Waiting for a turn to run is normal on a busy node.
    const bool is_turn = watched.budget == budgets_[MemoryUse::http_running];
    const bool is_short = (budget.waiting() != 0 && !is_turn) || has_refused || would_refuse;
    watched.short_since = is_short ? std::min(watched.short_since, now) : kNever;
    watched.is_lasting = is_short && now - watched.short_since >= kLastingShortage;
  }
}

BudgetLevel BudgetMonitor::level_of(const Watched& watched) const {
  const Budget& budget = *watched.budget;
  BudgetLevel level{watched.name, budget.limit(), budget.used(), budget.waiting(), budget.refusals()};
  if (!watched.is_lasting) return level;
  const Budget::Holder largest = budget.largest_holder();
  if (largest.sender != 0) level.holder = budgets_.senders().name_of(largest.sender);
  level.held = largest.amount;
  return level;
}

std::vector<BudgetLevel> BudgetMonitor::levels() const {
  const std::lock_guard lock(mutex_);
  std::vector<BudgetLevel> all;
  all.reserve(watched_.size());
  for (const Watched& watched : watched_) {
    if (watched.kind != Kind::outcomes) all.push_back(level_of(watched));
  }
  return all;
}

Explanation BudgetMonitor::problem_of(const Watched& watched) const {
  const BudgetLevel level = level_of(watched);
  if (watched.kind == Kind::outcomes) {
    Explanation problem{
        .what = "idempotent writes are being refused, because their stored results are filling the disk.",
        .advice = {{"Send fewer such writes, or add disk space."}}};
    if (!level.holder.empty())
      problem.details = {"The largest holder is " + level.holder + ", with about " + format_size(level.held)};
    problem.details.emplace_back("Results expire after ten minutes.");
    return problem;
  }
  const bool is_memory = watched.kind == Kind::memory;
  const auto amount = [&](std::uint64_t value) {
    return is_memory ? format_size(value) : std::to_string(value);
  };
  const std::string contents(watched.contents);
  const std::string use = amount(level.used) + " of " + amount(level.limit);
  std::string text = level.waiting == 0   ? "requests are being refused"
                     : level.waiting == 1 ? "1 request is waiting"
                                          : std::to_string(level.waiting) + " requests are waiting";
  if (is_memory) {
    text += level.waiting == 0 ? " for lack of memory: " : " for memory: ";
    text += contents + " take " + use;
  } else {
    text.append(": it has ").append(use).append(" ").append(contents);
  }
  Explanation problem{.what = std::move(text),
                      .advice = {{is_memory ? "Reduce that load, or raise --memory."
                                            : "Reduce that load, or use more nodes."}}};
  if (!level.holder.empty())
    problem.details = {"The largest holder is " + level.holder + ", with " + amount(level.held)};
  return problem;
}

std::vector<NodeCondition> BudgetMonitor::problems() const {
  const std::lock_guard lock(mutex_);
  std::vector<NodeCondition> all;
  for (const Watched& watched : watched_) {
    if (watched.is_lasting)
      all.push_back(explained_condition(kNodeProblemCode, problem_of(watched), std::string(watched.name)));
  }
  return all;
}

}  // namespace dkv
