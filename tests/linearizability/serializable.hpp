// Checks that a history of atomic batches is strictly serializable: there is one order in which each batch
// ran alone, between its call and its answer, and got the results that a plain map would give.
//
// The checker is also told the writes that the store has committed, and that order must produce exactly
// those. So it notices a write that is lost, repeated or made by a refused batch, even if no client has read
// it. It knows nothing of the commit protocol.
//
// The search is depth-first, as in check.hpp. The known order of each key's writes leaves it few choices.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tests/linearizability/history.hpp"

namespace dkv::linear {

/// An atomic batch, or a single operation. All sends of an idempotent batch are one transaction.
struct Transaction {
  std::vector<dkv::Operation> operations;
  Time invoked{};
  /// Empty if the outcome is unknown. The batch may then run at any later time, or never.
  std::vector<OperationResult> results{};
  Time returned{};
  bool is_refused = false;     ///< the client was told that nothing was written
  bool needs_versions = true;  ///< otherwise a result's version may be zero
};

struct Write {
  Position version;
  std::optional<std::string> value;  ///< none: a delete or an expiry
};
/// By key, oldest first.
using Writes = std::map<std::string, std::vector<Write>>;

/// Empty if the history is strictly serializable; otherwise where the longest valid order ends, and why.
/// All keys are missing at first. A record may expire up to `clock_error` before its TTL ends.
/// A check of a prefix must use an ETag that a get of the history has returned.
std::string check_serializable(std::span<const Transaction> history, const Writes& writes,
                               Time clock_error = {});

/// One line with its times, operations and results.
std::string describe(const Transaction& transaction);

}  // namespace dkv::linear
