// Finds the queues below some folders, and counts their jobs.
//
// A queue exists only as its keys, and any key may be one of them. So the search reads the names of all other
// keys below the folders, within limits. Nothing is stored for it, and nothing runs while nobody asks.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "gateway/common/queue/job_scan.hpp"
#include "gateway/server/http/context.hpp"

namespace dkv::http {

struct QueueList {
  std::map<std::string, jobs::QueueCounts> queues;  // by name
  std::string incomplete;                           // why queues may be missing, and what to do; or empty
};

/// Those that the caller may see. A folder is empty or ends with '/'. A failed scan makes the list
/// incomplete. Errors: bad_request.
Result<QueueList> list_queues(const Context& context, const Request& request,
                              const std::vector<std::string>& folders);

}  // namespace dkv::http
