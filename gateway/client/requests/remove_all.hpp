// Removes all keys of a range, a page of them after the other: for the C++ client and the HTTP door alike.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "messages/limits.hpp"
#include "messages/operation.hpp"
#include "messages/result.hpp"
#include "messages/scan.hpp"

namespace dkv {

/// `scan` gives a page, as Client::scan() does; `remove` carries out operations, as Client::execute() does.
/// Begins no page after `until`. The removes have no condition: with one, a key that somebody writes
/// meanwhile would be left. Errors: bad_request where nothing limits the range and `everything` was not said;
/// others only if no key was removed.
template <class Scan, class Remove>
Result<RemovedKeys> remove_all(const RemoveOptions& options, std::chrono::steady_clock::time_point until,
                               const Scan& scan, const Remove& remove) {
  if (options.prefix.empty() && options.start.empty() && options.end.empty() && !options.everything)
    return Error{Errc::bad_request,
                 "this would delete every key; give a prefix, start or end, or confirm with all=true (HTTP) "
                 "or --everything (CLI)"};
  ScanOptions what;
  what.prefix = options.prefix;
  what.start = options.start;
  what.end = options.end;
  what.keys_only = true;
  what.limit = kMaxScanItems;
  what.cursor = options.cursor;
  RemovedKeys done{0, std::max(range_of(what).low, std::string(1, '\0'))};  // where the first key may be
  std::optional<Error> problem;
  do {
    what.cursor = done.cursor;
    const Result<ScanResult> page = scan(what);
    if (!page) {
      problem = page.error();
      break;
    }
    std::vector<Operation> removes;
    for (const rpc::ScanItem& item : page->items) removes.push_back({OpCode::remove, item.key, {}});
    problem.reset();
    if (!removes.empty()) {
      for (const OperationResult& result : remove(removes)) {
        if (result.code == Errc::ok) ++done.removed;
        if (!is_answer(result.code)) problem = Error{result.code, result.message};
      }
    }
    if (!problem) done.cursor = page->cursor;
    // What may have been removed, or not, is on the page still if it was not.
    if (problem && problem->code != Errc::unknown_outcome) break;
  } while (!done.cursor.empty() && std::chrono::steady_clock::now() < until);
  if (problem && done.removed == 0) return *problem;
  return done;
}

}  // namespace dkv
