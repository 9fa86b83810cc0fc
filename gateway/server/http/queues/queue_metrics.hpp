// GET /metrics/queues: the list of queues in Prometheus's text format.
#pragma once

#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

/// Keeps a page for a time that grows with its cost, so that frequent scrapes stay cheap. All monitors see
/// the same queues, so they share the pages. Thread-safe.
class QueueMetricsCache {
 public:
  using Folders = std::vector<std::string>;

  std::optional<std::string> find(const Folders& folders);
  /// `began`: when the work on the page did.
  void keep(const Folders& folders, const std::string& page, std::chrono::steady_clock::time_point began);

 private:
  struct Kept {
    std::string page;
    std::chrono::steady_clock::time_point until;
  };

  std::mutex mutex_;  // guards pages_
  std::map<Folders, Kept> pages_;
};

Answer handle_queue_metrics(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
