// A data folder in memory: for the log of a volatile shard, so that it is the same code as any other. Nothing
// outlives it, and nothing waits.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "actors/flow/budget.hpp"
#include "actors/runtime/disk.hpp"

namespace dkv {

class MemoryDisk final : public Disk {
 public:
  /// Files beyond `exempt_bytes` count against `quota`. No write fails for that.
  explicit MemoryDisk(BudgetPtr quota = make_budget(), std::uint64_t exempt_bytes = 0)
      : usage_(std::make_shared<Usage>(Usage{Reservation(std::move(quota)), exempt_bytes})) {}

  Result<std::vector<std::string>> list() const override;
  Result<std::unique_ptr<File>> open(const std::string& name, bool create) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& name) override;

 private:
  class MemoryFile;
  struct Usage {
    void set(std::uint64_t total_bytes);

    Reservation counted;
    std::uint64_t exempt_bytes = 0;
    std::uint64_t bytes = 0;
  };

  std::shared_ptr<Usage> usage_;
  std::map<std::string, std::shared_ptr<std::string>> files_;  // shared with those who have them open
};

}  // namespace dkv
