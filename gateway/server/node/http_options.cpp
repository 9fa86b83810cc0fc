#include "gateway/server/node/http_options.hpp"

#include <algorithm>

#include "gateway/common/program/open_file_limit.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

/// HTTP clients must not take the descriptors that stores, logs and other nodes need.
void fit_to_open_file_limit(HttpServerOptions& options, const NodeSetup& setup) {
  constexpr std::size_t kSparedDescriptors = 2048;
  constexpr std::size_t kDescriptorsPerThread = 4;
  const std::size_t limit = open_file_limit();
  const std::size_t for_threads = kDescriptorsPerThread * (setup.options.limits.threads - 1);
  const std::size_t left = limit - std::min({limit / 4 * 3, limit / 2 + for_threads, kSparedDescriptors});
  if (left >= options.max_connections) return;
  setup.log(LogLevel::warning, "the limit of " + std::to_string(limit) + " open files allows only " +
                                   std::to_string(left) + " HTTP connections; raise it to " +
                                   std::to_string(options.max_connections + kSparedDescriptors) +
                                   " (ulimit -n)");
  options.max_connections = left;
  options.max_streams = std::min(options.max_streams, left / 2);
}

}  // namespace

HttpServerOptions http_options(const NodeInfo& self, const NodeSetup& setup, const NodeBudgets& budgets,
                               const std::optional<ForeignNodes>& foreign) {
  const auto endpoint = parse_endpoint(self.http);
  DKV_ASSERT(endpoint);  // the topology was checked
  HttpServerOptions options;
  options.host = setup.first.address;
  options.port = endpoint->port;
  options.node_name = self.name;
  options.max_value_bytes = setup.options.limits.primary.max_value_bytes;
  options.budgets = budgets;
  options.forwards = setup.options.forwards;
  if (!setup.options.io_uring) options.min_io_batch = 0;
  options.on_io_uring_closed = [log = setup.log](const Error& why) {
    log(LogLevel::warning,
        "HTTP no longer uses io_uring on one thread, until the node restarts: " + why.message);
  };
  options.is_foreign = [&foreign](const std::string& other) { return foreign && foreign->contains(other); };
  options.access = setup.security.access();
  options.allowed_origins = setup.options.allowed_origins;
  options.own_host = endpoint->host;
  fit_to_open_file_limit(options, setup);
  return options;
}

}  // namespace dkv
