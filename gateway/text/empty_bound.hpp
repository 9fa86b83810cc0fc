// An unset shell variable must not widen a range delete. The CLI and the HTTP API can tell an empty value
// from a missing one; in RemoveOptions, empty is the default.
#pragma once

#include <string>

#include "messages/result.hpp"
#include "messages/scan.hpp"

namespace dkv {

/// What the caller wrote for each part of the range, such as "--end". Empty if it left the part out.
struct GivenBounds {
  std::string prefix;
  std::string start;
  std::string end;
};

/// Errors: bad_request if a part was given but is empty, and `everything` does not confirm that. remove_all()
/// refuses a range without any bound.
inline Result<void> check_empty_bounds(const RemoveOptions& range, const GivenBounds& given) {
  if (range.everything || (range.prefix.empty() && range.start.empty() && range.end.empty())) return {};
  const auto refuse = [](const std::string& culprit, const char* keys) {
    return Error{Errc::bad_request, culprit + " is empty, so this would delete " + keys +
                                        "; give it a value, or omit it if that is intended"};
  };
  if (range.end.empty() && !given.end.empty()) return refuse(given.end, "up to the last key");
  if (range.start.empty() && !given.start.empty()) return refuse(given.start, "from the first key on");
  if (range.prefix.empty() && !given.prefix.empty()) return refuse(given.prefix, "keys of every prefix");
  return {};
}

}  // namespace dkv
