#include "gateway/server/node/conditions/split_watch.hpp"

#include <exception>
#include <fmt/core.h>
#include <utility>

#include "gateway/common/diagnosis/finding_codes.hpp"
#include "gateway/common/diagnosis/measures/split.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "messages/explanation.hpp"

namespace dkv {

namespace {

/// A stopped node is asked for as long as this one runs, so the rounds must be cheap.
constexpr std::chrono::seconds kSplitRoundInterval{5};

}  // namespace

bool SplitWatch::is_split_from(const ReportedTopology& other) const {
  return other.is_foreign_to(identity_.get()) &&
         is_split_at(setup_.options.node, *layout_.known(), *other.topology);
}

void SplitWatch::take_introduction(const ReportedTopology& introduction) {
  if (!is_split_from(introduction)) return;
  const std::lock_guard lock(mutex_);
  add_endpoints(*introduction.topology, setup_.options.node, suspects_);
}

void SplitWatch::tend() {
  const auto now = std::chrono::steady_clock::now();
  if (now < asks_at_ || (round_.valid() && round_.wait_for(0s) != std::future_status::ready)) return;
  const std::lock_guard lock(mutex_);
  if (suspects_.empty()) return;
  asks_at_ = now + kSplitRoundInterval;
  round_ = std::async(std::launch::async, [this, endpoints = suspects_] {
    try {
      ask(endpoints);
    } catch (const std::exception& error) {
      failures_.report(error);
    }
  });
}

void SplitWatch::ask(const std::vector<std::string>& endpoints) {
  std::string witness;
  for (const auto& [endpoint, reported] : ask_each_for_topology(setup_.security, endpoints)) {
    if (!reported) continue;  // it may only be slow, and would then not connect again
    if (!is_split_from(*reported)) {
      const std::lock_guard lock(mutex_);
      std::erase(suspects_, endpoint);
    } else if (witness.empty()) {
      witness = endpoint;
    }
  }
  const std::lock_guard lock(mutex_);
  witness_ = std::move(witness);
}

std::optional<NodeCondition> SplitWatch::problem() const {
  const std::lock_guard lock(mutex_);
  if (witness_.empty()) return std::nullopt;
  return explained_condition(
      std::string(name_of(FindingCode::cluster_split)),
      {.what = fmt::format("the cluster has split: another cluster, at {}, expects this node too.", witness_),
       .details = {"Each lacks the keys of the other."},
       .advice = {{"If this cluster has formed on empty data folders by accident, export the keys that you "
                   "need, and "
                   "stop all its nodes."},
                  {fmt::format("Start them with their earlier folders, or with empty ones and --join {}.",
                               witness_)},
                  {"If this is the cluster to keep, stop the nodes of the other one."}}});
}

}  // namespace dkv
