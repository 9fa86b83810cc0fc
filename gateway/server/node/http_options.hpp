// The settings of a node's HTTP server that follow from the node's options and the machine's limits.
#pragma once

#include <optional>

#include "gateway/server/http/server/server.hpp"
#include "gateway/server/node/bootstrap/foreign_nodes.hpp"
#include "gateway/server/node/node.hpp"

namespace dkv {

/// `foreign` must outlive the server. Logs a warning if the limit on open files reduces the connections.
HttpServerOptions http_options(const NodeInfo& self, const NodeSetup& setup, const NodeBudgets& budgets,
                               const std::optional<ForeignNodes>& foreign);

}  // namespace dkv
