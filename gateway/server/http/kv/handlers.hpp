// Handlers of requests for many keys. routes.cpp has their paths.
#pragma once

#include "gateway/server/http/context.hpp"

namespace dkv::http {

Answer handle_scan(const Context& context, const Request& request, const Target& target);
Answer handle_watch(const Context& context, const Request& request, const Target& target);
Answer handle_call_stream(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
