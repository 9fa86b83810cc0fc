// Decides which answers cpp-httplib may compress. Left to itself, the library would ignore q=0, prefer a
// brotli that takes seconds for a large page, keep strong ETags, omit Vary, and compress secrets.
#pragma once

#include <string_view>

#include "gateway/server/http/routes.hpp"

namespace dkv::http {

/// `header` is the value of Accept-Encoding (RFC 9110, 12.5.3).
bool accepts_gzip(std::string_view header);

/// Returns whether the body goes out with gzip, and makes the answer's Vary and ETag agree with that.
bool prepare_for_gzip(const Route& route, const Request& request, Answer& answer);

}  // namespace dkv::http
