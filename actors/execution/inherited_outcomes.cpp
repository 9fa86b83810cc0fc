#include "actors/execution/inherited_outcomes.hpp"

#include <chrono>

#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
constexpr std::size_t kOutcomesPerCountStep = 4096;
}  // namespace

void InheritedOutcomes::count_next(TimePoint now) {
  if (!next_key_ || disk_.is_pending()) return;
  std::map<std::uint64_t, std::uint64_t> bytes_by_expiry;
  std::optional<std::string> next_key;
  std::size_t passed = 0;
  const auto pass = [&](std::string_view key) {
    if (!is_reserved(key)) return false;
    if (++passed == kOutcomesPerCountStep) next_key = std::string(key) + '\0';
    return !next_key;
  };
  const auto visit = [&](const RecordView& record) {
    if (record.version <= last_ && !state_.copy.clock().is_over(record.expires_ms, now))
      bytes_by_expiry[record.expires_ms] += kStoredOutcomeBytes + kStoredResultBytes + record.value.size();
    return pass(record.key);
  };
  const auto scanned = state_.copy.records().scan(*next_key_, CopyRecords::Direction::up, visit, pass,
                                                  is_outcome_key, &disk_, CopyRecords::Values::sizes);
  if (disk_.is_pending()) return;
  disk_ = {};
  next_key_ = scanned ? next_key : std::nullopt;
  for (const auto& [expires_ms, bytes] : bytes_by_expiry) {
    const std::chrono::milliseconds left(state_.copy.clock().ttl_ms(expires_ms, now));
    by_expiry_.try_emplace(std::chrono::ceil<std::chrono::seconds>(now + left), budget_)
        .first->second.add(bytes * (state_.shard->replicas.size() + 1));
  }
}

}  // namespace dkv
