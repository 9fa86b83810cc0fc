// Removes all keys of a range, a page of them after the other: for the C++ client and the HTTP door alike.
#pragma once

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "gateway/text/queue_keys.hpp"
#include "messages/limits.hpp"
#include "messages/operation.hpp"
#include "messages/result.hpp"
#include "messages/scan.hpp"

namespace dkv {

/// What a range delete does with one page. The removes point into that page.
struct PageRemoval {
  PageRemoval(const ScanResult& page, const QueueRule& rule) : next(page.cursor) {
    std::string_view queue;  // the base of the previous key, if that was spared
    for (const rpc::ScanItem& item : page.items) {
      if (!queue.empty() && item.key.starts_with(queue)) continue;
      queue = rule.spares(item.key) ? queue_base_of(item.key) : std::string_view();
      if (queue.empty()) {
        removes.push_back({OpCode::remove, item.key, {}});
      } else {
        spared_queues.push_back(queue_name_of(queue));
      }
    }
    if (!queue.empty() && !next.empty()) next = std::max(next, behind_prefix(std::string(queue)));
  }

  std::vector<Operation> removes;
  std::vector<std::string> spared_queues;
  std::string next;  // the cursor. It skips the rest of a spared queue, so each is met once
};

/// `scan` gives a page, as Client::scan() does; `remove` carries out operations, as Client::execute() does.
/// Begins no page after `until`, or once it has many queues to name. The removes have no condition: with one,
/// a key that somebody writes meanwhile would be left. Errors: bad_request where nothing limits the range and
/// `everything` was not said; others only if no key was removed.
template <class Scan, class Remove>
Result<RemovedKeys> remove_all(const RemoveOptions& options, std::chrono::steady_clock::time_point until,
                               const Scan& scan, const Remove& remove) {
  if (options.prefix.empty() && options.start.empty() && options.end.empty() && !options.everything)
    return Error{Errc::bad_request,
                 "this would delete every key; give a prefix, start or end, or confirm with all=true (HTTP) "
                 "or --everything (CLI)"};
  const QueueRule rule{options.prefix, options.start, options.end, options.with_queues || options.everything};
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
    PageRemoval removal(*page, rule);
    problem.reset();
    if (!removal.removes.empty()) {
      for (const OperationResult& result : remove(removal.removes)) {
        if (result.code == Errc::ok) ++done.removed;
        if (!is_answer(result.code)) problem = Error{result.code, result.message};
      }
    }
    if (!problem) {
      done.cursor = std::move(removal.next);
      std::ranges::move(removal.spared_queues, std::back_inserter(done.spared_queues));
    }
    // What may have been removed, or not, is on the page still if it was not.
    if (problem && problem->code != Errc::unknown_outcome) break;
  } while (!done.cursor.empty() && done.spared_queues.size() < QueueKeys::kMostQueues &&
           std::chrono::steady_clock::now() < until);
  if (problem && done.removed == 0) return *problem;
  return done;
}

}  // namespace dkv
