// What is readable in one shard folder, which may be damaged. Nothing here changes the folder.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/store/memtable.hpp"
#include "gateway/recovery/salvage/damaged_log.hpp"
#include "gateway/recovery/salvage/damaged_store.hpp"

namespace dkv {

/// Gets puts and removals. A later one replaces an earlier one of the same key.
using SalvageSink = std::function<void(std::string_view key, const Record& record)>;

/// As ShardCopy::apply(), but outcomes stay until they expire.
void apply_frame(const FrameView& frame, const SalvageSink& sink);

/// Both lists, and the result, are in key order.
std::vector<LostRange> intersection(const std::vector<LostRange>& one, const std::vector<LostRange>& other);
bool covers(const std::vector<LostRange>& ranges, std::string_view key);

struct CopyRemains {
  /// Reads the store and replays the log into `sink`. Errors, here and below: io_error.
  static Result<CopyRemains> read(const std::string& folder, const SalvageSink& sink);
  /// Reads the store again, without the log. Also fails if less of it is readable now.
  Result<void> read_store(const SalvageSink& sink) const;

  /// The store has all events up to applied(), and none after reached().
  Position applied() const { return store.applied.value_or(log.begin()); }
  Position reached() const { return std::max(applied(), store.reached); }
  /// The furthest that the copy is known to have come.
  Position end() const { return std::max(log.end(), reached()); }
  /// Those of the store, unless the log has every write.
  std::vector<LostRange> lost_ranges() const;

  std::string folder;
  DamagedLog log;
  StoreRemains store;
  std::vector<LostEvents> lost_events{};
};

}  // namespace dkv
