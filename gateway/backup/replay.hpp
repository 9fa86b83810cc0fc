// Turns one shard's chain into the user records that it held at a restore point.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/backup/chain.hpp"
#include "gateway/backup/rules.hpp"

namespace dkv::backup {

/// An ordered map for a chain's log, content types and markers, which need not fit in memory. Keys have 1 to
/// 480 bytes.
class Scratch {
 public:
  using Visitor = std::function<Result<void>(std::string_view key, std::string_view value)>;
  virtual ~Scratch() = default;
  /// No put follows a get() or for_each().
  virtual Result<void> put(std::string_view key, std::string_view value) = 0;
  /// The view is valid as long as the map.
  virtual Result<std::optional<std::string_view>> get(std::string_view key) = 0;
  /// In key order, until `visit` fails. `visit` may call get().
  virtual Result<void> for_each(const Visitor& visit) = 0;
};

/// The views are valid during the visit.
struct RestoredRecord {
  std::string_view key;
  Position version;  // of its intent, if the shard had not applied that
  std::string_view value;
  std::string_view content_type;  // empty: none
  std::uint64_t ttl_ms = 0;       // what was left at the cut, or its lease's full TTL; 0: no expiry
  bool is_leased = false;
};

/// The version of each intent that a decision of a restore point names, by the intent's key.
using DecidedIntents = std::map<std::string, Position, std::less<>>;

/// Reads the decisions of all of the point's chains, which `open` returns one after another. Errors: those of
/// the chains; corrupt.
Result<DecidedIntents> collect_decisions(const RestorePoint& point,
                                         const std::function<std::unique_ptr<ChainSource>(ShardId)>& open);

/// Calls `visit` once for each user record that starts with `prefix`, until it fails. It applies the intents
/// in `decided`. It leaves out expired records, and those of slots that the shard did not own. The same
/// arguments always give the same order. `scratch` must be empty. Errors: those of the arguments; corrupt.
Result<void> replay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
                    const DecidedIntents& decided, std::string_view prefix, Scratch& scratch,
                    const std::function<Result<void>(const RestoredRecord&)>& visit, const Rules& rules = {});

}  // namespace dkv::backup
