// The value of --wait.
#pragma once

#include <chrono>
#include <string>

#include "messages/operation.hpp"

namespace dkv::cli {

/// Like a TTL, but it may be zero. Errors: bad_request.
inline Result<std::chrono::milliseconds> parse_wait_duration(const std::string& text) {
  if (text == "0" || text == "0s" || text == "0ms") return std::chrono::milliseconds(0);
  const auto ttl = parse_ttl(text);
  if (ttl && ttl->kind == Ttl::Kind::limited) return std::chrono::milliseconds(ttl->ms);
  return Error{Errc::bad_request, '"' + text + "\" is not a duration such as 0, 500ms, 30s, 5m or 12h"};
}

}  // namespace dkv::cli
