// Turns one shard's chain into the user records that it held at a restore point.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "gateway/recovery/backup/chain.hpp"
#include "gateway/recovery/backup/record_map.hpp"
#include "gateway/recovery/backup/rules.hpp"

namespace dkv::backup {

/// The intents that the decisions of a restore point name. A chain is read only when an intent asks for it,
/// which is rare, and at most once. Thread-safe.
class DecidedIntents {
 public:
  using OpenChain = std::function<std::unique_ptr<ChainSource>(ShardId)>;

  /// `point` must outlive this object.
  DecidedIntents(const RestorePoint& point, OpenChain open) : point_(point), open_(std::move(open)) {}

  /// `home` is the intent's. Errors: those of the chain; corrupt.
  Result<bool> contains(const std::string& key, Position version, SlotId home);

 private:
  using Versions = std::map<std::string, Position>;  // by the intent's key

  Result<Versions> read(const ShardCut& cut) const;

  const RestorePoint& point_;
  OpenChain open_;
  std::mutex mutex_;  // guards by_home_
  std::map<ShardId, Versions> by_home_;
};

/// Calls `visit` once for each selected user record, until it fails. It applies the intents in `decided`. It
/// leaves out expired records, and those of slots that the shard did not own. The same arguments always give
/// the same order. `scratch` must be empty; a single key puts at most three records into it. Errors: those of
/// the arguments; corrupt.
Result<void> replay(ChainSource& chain, const ShardCut& cut, const Topology& topology,
                    DecidedIntents& decided, KeySelection keys, Scratch& scratch, const VisitRecord& visit,
                    const Rules& rules = {});

}  // namespace dkv::backup
