// Handlers that describe the node or change the cluster. routes.cpp has their paths.
#pragma once

#include "gateway/server/http/context.hpp"

namespace dkv::http {

Answer handle_index(const Context& context, const Request& request, const Target& target);
Answer handle_openapi(const Context& context, const Request& request, const Target& target);
Answer handle_health(const Context& context, const Request& request, const Target& target);
Answer handle_metrics(const Context& context, const Request& request, const Target& target);
Answer handle_readiness(const Context& context, const Request& request, const Target& target);
Answer handle_status(const Context& context, const Request& request, const Target& target);
Answer handle_topology(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
