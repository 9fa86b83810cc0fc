// What a watch asks for over HTTP, and its events as server-sent events. gateway/docs/http.md has the
// format.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/server/http/protocol/answer.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/protocol/target.hpp"
#include "messages/watch.hpp"

namespace dkv::http {

/// The resume token of a client whose copy is incomplete: a watch with `initial` starts over.
inline constexpr std::string_view kResetToken = "reset";

struct WatchSlot;

struct WatchAsked {
  std::set<std::string> prefixes;  // at least one; none starts with another
  ShardPositions from;
  bool initial = false;  // begins with the present records unless it has `from`, and again after a gap
  bool keys_only = false;
  std::string opening = "open";  // the first event's name
  Caller caller{};
  std::uint64_t sender = 0;  // see Origin::sender
  std::shared_ptr<WatchSlot> slot{};  // from its admission until Streams takes it
};

/// Errors: bad_request.
Result<WatchAsked> read_watch(const Target& target, const Fields& fields);

/// The head of the answer, whose body ends with the connection.
std::string stream_head(std::string_view date, std::string_view header_lines);

/// Appends an event or a comment, and its resume token unless that is empty.
void append_event(auto& output, std::string_view lines, std::string_view token) {
  if constexpr (requires { output.reserve(0); })  // or a large one is copied twice
    output.reserve(output.size() + lines.size() + token.size() + sizeof "id: \n\n");
  output.append(lines);
  if (token.empty()) {
    output.append("\n");
  } else {
    output.append("id: ");
    output.append(token);
    output.append("\n\n");
  }
}
/// The line `data:` of an event, with its name.
std::string event_data(const WatchedEvent& event, bool keys_only);
/// The same in two parts. Only the end depends on the watch: `more` says that its group continues.
std::string event_data_start(const WatchedEvent& event, bool keys_only);
std::string_view event_data_end(bool more);
/// The same of a gap.
std::string gap_data(const WatchNews& gap);
/// The same of the error that ends a watch.
std::string error_data(const Error& error);

}  // namespace dkv::http
