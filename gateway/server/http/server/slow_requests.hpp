// Adds HTTP requests for keys and batches to the node's slow-request log, with their clients and users.
#pragma once

#include <string>

#include "actors/runtime/slow_log.hpp"

namespace dkv::http {

class Exchange;

/// Requires a reply. For a fast one of the local router, it reads no clock.
void note_if_slow(SlowLog& log, const Exchange& exchange, const std::string& client);

/// The server has refused a body before it has read the request's user and key.
void note_too_large(SlowLog& log, std::size_t body_bytes, const std::string& client);

}  // namespace dkv::http
