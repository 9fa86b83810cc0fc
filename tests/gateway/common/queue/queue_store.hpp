// A shard in memory, with what a job queue uses of it: atomic batches, scans, and a log for watches.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/queue/job_window.hpp"

namespace dkv::testing {

class QueueStore {
 public:
  std::vector<OperationResult> execute(const rpc::Request& batch);
  ScanResult scan(const ScanOptions& options);
  void put(const std::string& key, const std::string& value = "");
  void remove(const std::string& key);
  std::size_t count(const std::string& prefix) const;

  /// What a watch reports of each batch.
  std::vector<std::vector<jobs::JobChange>> log;
  std::size_t scanned_keys = 0;

 private:
  struct Record {
    std::string value;
    Position version;
  };

  std::map<std::string, Record, std::less<>> records_;
  std::uint64_t seq_ = 0;
};

}  // namespace dkv::testing
