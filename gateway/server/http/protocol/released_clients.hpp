// The clients of 0.9.0 follow the cursors of a range delete or of a change to dead jobs, but send none at
// first, and wait for only seconds. Nothing but their headers tells them from callers that take a 200 for the
// end. Later clients begin with a cursor, so this file goes when 0.9.0 is no longer supported.
#pragma once

#include <string_view>

#include "gateway/server/http/protocol/head.hpp"

namespace dkv::http {

/// Go or TypeScript, with its own transport. Go's default transport accepts gzip.
inline bool is_released_library(const Fields& fields) {
  const std::string_view agent = fields.user_agent.value_or("");
  return agent == "distrikv" || (agent.starts_with("Go-http-client/") && fields.accept_encoding.empty());
}

/// TypeScript over fetch(), with `cache: "no-store"`. Other programs look the same.
inline bool may_be_released_fetch(const Fields& fields) {
  return fields.has_pragma && fields.has_accept_language;
}

/// The command line or Python, which use HTTP for queues. Other programs look the same.
inline bool may_be_released_queue_client(const Fields& fields) {
  return !fields.user_agent && fields.accept_encoding.empty();
}

}  // namespace dkv::http
