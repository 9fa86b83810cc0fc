// An unset shell variable must not widen a range delete. The CLI and the HTTP API can tell an empty value
// from a missing one; in the client libraries, empty is the default.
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

/// Errors: bad_request if an empty value leaves the range unbounded on one side, and `everything` does not
/// confirm that. remove_all() refuses a range without any bound.
inline Result<void> check_empty_bounds(const RemoveOptions& range, const GivenBounds& given) {
  if (range.everything || !range.prefix.empty() || range.start.empty() == range.end.empty()) return {};
  const bool lacks_end = range.end.empty();
  const std::string& bound = lacks_end ? given.end : given.start;
  const std::string& culprit = bound.empty() ? given.prefix : bound;
  if (culprit.empty()) return {};
  return Error{Errc::bad_request, culprit + " is empty, so this would delete every key " +
                                      (lacks_end ? "from the start on" : "before the end") +
                                      "; give it a value, or omit it if that is intended"};
}

}  // namespace dkv
