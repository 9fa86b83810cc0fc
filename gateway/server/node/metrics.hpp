// What /metrics answers: a node's counters and levels in Prometheus' text format, version 0.0.4.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actors/runtime/measures.hpp"
#include "gateway/common/diagnosis/finding_codes.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/server/node/memory/budget_monitor.hpp"
#include "messages/admin/top.hpp"
#include "messages/status.hpp"
#include "messages/user.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// What neither the status nor the measures know.
struct NodeLevels {
  struct Folder {
    std::string shard;
    std::uint64_t log_bytes = 0;
    std::uint64_t store_bytes = 0;
  };
  std::vector<Folder> folders;
  std::uint64_t disk_free_bytes = 0;
  std::uint64_t disk_bytes = 0;
  std::uint64_t http_connections = 0;
  std::uint64_t http_streams = 0;
  std::uint64_t call_streams = 0;
  std::uint64_t http_waits = 0;
  std::uint64_t queue_claims_won = 0;
  std::uint64_t queue_claims_lost = 0;
  std::uint64_t queue_scans = 0;
  std::uint64_t queue_jobs_set_aside = 0;
  std::uint64_t resident_bytes = 0;
  std::uint64_t memory_used_bytes = 0;
  double processor_seconds = 0;
  double start_time = 0;  // in seconds since 1970
  SecurityStatus security{};
  std::vector<User> users{};
  std::uint64_t access_refusals = 0;
  std::uint64_t slow_requests = 0;
  std::uint64_t large_requests = 0;
  std::uint64_t dropped_log_lines = 0;
  std::vector<BudgetLevel> budgets{};
  std::map<FindingCode, std::uint64_t> conditions{};
  TopologyPtr topology{};  // may be null
};

/// Reads no file, and so does not wait for a local disk.
NodeResources resources_of(const DataFolder& data);

/// Those of this process, and of the shards' folders in `data`.
NodeLevels levels_of(const DataFolder& data);

std::string metrics_page(const NodeStatus& status, const Measures& measures, const NodeLevels& levels);

}  // namespace dkv
