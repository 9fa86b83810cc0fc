// A store in memory: for a cache shard whose data may go with the process, and for simulation.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

#include "actors/flow/budget.hpp"
#include "actors/store/store.hpp"

namespace dkv {

class MemoryStore : public Store {
 public:
  /// The records count against `quota`, which room() reports. No write fails for that.
  explicit MemoryStore(BudgetPtr quota = make_budget()) : charge_(std::move(quota)) {}

  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes = SIZE_MAX) override;
  Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) override;
  Result<void> scan_cached(std::string_view from, bool is_up, const Chooser& choose, const Visitor& visit,
                           Uncached* missing) override;
  Result<void> scan_expiries(const Expiry& after, const ExpiryVisitor& visit,
                             Uncached* missing = nullptr) override;
  Position applied() const override;
  Position reached() const override { return applied(); }
  Result<void> write(const Memtable& memtable, Position applied) override;
  std::uint64_t room() const override { return charge_.budget()->available(); }
  std::uint64_t reusable_bytes() const override;
  std::uint64_t records() override;
  std::uint64_t bytes() override;
  std::uint64_t outcome_bytes() const override;
  Result<void> begin_import(Position at) override;
  Result<void> import(const std::vector<RecordView>& records, std::string_view next_key,
                      Position at) override;
  std::optional<Import> importing() const override;

 private:
  struct Kept {
    Position version;
    std::string value;
    std::uint64_t expires_ms = 0;
  };
  using Records = std::map<std::string, Kept, std::less<>>;

  void put(const RecordView& record);
  void remove(std::string_view key);

  mutable std::mutex mutex_;  // the reader and the writer are two threads
  Records records_;
  std::uint64_t bytes_ = 0;  // of their keys and values
  Reservation charge_;
  std::uint64_t outcome_bytes_ = 0;  // their part of charge_
  std::set<Expiry> expiries_;
  Position applied_;
  std::optional<Import> import_;
};

}  // namespace dkv
