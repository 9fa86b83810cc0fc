// What a watch asks for over HTTP, and its events as server-sent events. gateway/docs/http.md has the
// format.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/http/server/head.hpp"
#include "gateway/http/server/target.hpp"
#include "messages/watch.hpp"

namespace dkv::http {

struct WatchAsked {
  std::string prefix;
  ShardPositions from;
  bool keys_only = false;
  std::string opening = "open";  // the first event's name
  Caller caller{};
};

/// Errors: bad_request.
Result<WatchAsked> read_watch(const Target& target, const Fields& fields);

inline constexpr std::string_view kStreamType = "text/event-stream";
/// The head of the answer, whose body ends with the connection.
std::string stream_head(std::string_view date,
                        const std::vector<std::pair<std::string_view, std::string>>& headers);

/// The line `data:` of an event, with its name.
std::string event_data(const WatchedEvent& event, bool keys_only);
/// The same of a gap.
std::string gap_data(const WatchNews& gap);
/// The same of the error that ends a watch.
std::string error_data(const Error& error);

}  // namespace dkv::http
