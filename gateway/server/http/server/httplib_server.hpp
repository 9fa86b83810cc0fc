// cpp-httplib behind the connection's limits. It parses the request line, routes it to the handlers
// that are registered from the route table, and writes the answer. No other file includes httplib.h.
#pragma once

#include <functional>
#include <string>

#include "gateway/server/http/routes.hpp"

namespace dkv::http {

/// Answers for the route that cpp-httplib has chosen, which is null if none matches. Must not throw.
using AnswerRoute = std::function<Answer(const Route*)>;

/// Calls `answer` once, and appends the response to `output`. The answer supplies the Date and Connection
/// headers. Thread-safe. REQUIRES: `request` has passed parse_head().
void serve_with_httplib(const Request& request, const AnswerRoute& answer, std::string& output);

}  // namespace dkv::http
