#include "actors/runtime/node_usage.hpp"

#include <fstream>
#include <unistd.h>

namespace dkv {

namespace {

bool is_server_failure(Errc code) {
  return code == Errc::overloaded || code == Errc::unavailable || code == Errc::unknown_outcome ||
         code == Errc::disk_full || code == Errc::io_error || code == Errc::corrupt || code == Errc::internal;
}

/// A request that mixes operations counts as writes.
bool counts_as_read(Asked asked) {
  if (asked >= Asked::several) return asked == Asked::scan;
  return !kind_of(all_operations()[static_cast<std::size_t>(asked)]).writes;
}

void add_requests(Asked asked, const RequestMeasures& requests, NodeUsage& usage) {
  for (std::size_t i = 0; i < kOutcomes; ++i) {
    const auto code = static_cast<Errc>(i);
    if (code == Errc::moved) continue;
    std::uint64_t& counter = is_server_failure(code) ? usage.errors
                             : counts_as_read(asked) ? usage.reads
                                                     : usage.writes;
    counter += requests.outcomes[i].value();
  }
  for (std::size_t i = 0; i < usage.latency.size(); ++i) usage.latency[i] += requests.took.bucket(i).value();
}

}  // namespace

NodeUsage node_usage_of(const Measures& measures, Duration uptime) {
  NodeUsage usage;
  usage.uptime_ms = in_ms(uptime);
  usage.memory_budget = measures.memory_budget.value();
  usage.memory_used = memory_in_use();
  usage.latency.resize(Times::kBounds.size() + 1);
  const auto total = measures.total();
  for (std::size_t i = 0; i < kAskedKinds; ++i) {
    const auto asked = static_cast<Asked>(i);
    if (asked == Asked::node || asked == Asked::wait) continue;  // a wait's duration is no latency
    add_requests(asked, total->http[i], usage);
    add_requests(asked, total->rpc[i], usage);
  }
  return usage;
}

std::uint64_t memory_in_use() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files;
  return (resident - of_files) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace dkv
