// A data folder in memory: for the log of a volatile shard, so that it is the same code as any other. Nothing
// outlives it, and nothing waits.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "actors/runtime/disk.hpp"
#include "actors/runtime/memory_quota.hpp"

namespace dkv {

class MemoryDisk final : public Disk {
 public:
  /// Files beyond `exempt_bytes` count against `quota`. No write fails for that.
  explicit MemoryDisk(std::shared_ptr<MemoryQuota> quota = std::make_shared<MemoryQuota>(),
                      std::uint64_t exempt_bytes = 0)
      : charge_(std::make_shared<MemoryCharge>(std::move(quota), exempt_bytes)) {}

  Result<std::vector<std::string>> list() const override;
  Result<std::unique_ptr<File>> open(const std::string& name, bool create) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& name) override;

 private:
  std::shared_ptr<MemoryCharge> charge_;
  std::map<std::string, std::shared_ptr<std::string>> files_;  // shared with those who have them open
};

}  // namespace dkv
