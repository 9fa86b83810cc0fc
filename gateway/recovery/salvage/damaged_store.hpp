// Reads the current records out of a damaged store, and names the key ranges in which some are lost.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/disk.hpp"
#include "actors/store/lmdb/compression/dictionary.hpp"
#include "messages/ids.hpp"
#include "messages/peer/records.hpp"

namespace dkv {

/// The keys strictly between two intact ones. A missing bound is the start or end of all keys.
struct LostRange {
  std::optional<std::string> after;
  std::optional<std::string> before;
  bool operator==(const LostRange&) const = default;
};

struct StoreRemains {
  /// The records are as of this checkpoint or later. Nothing: no record could be read.
  std::optional<Position> applied;
  Position reached;
  std::vector<LostRange> lost;  // in key order
  bool is_partial = false;      // a snapshot was still arriving
};

/// Calls `take` once with each record that is intact and current. `log_begin` is the position from which the
/// log is readable to its end. If it reaches back to the previous checkpoint, that one can replace a damaged
/// last one. `spare_dictionary` replaces a dictionary that the file has lost.
StoreRemains read_damaged_store(const File& file, Seq log_begin,
                                const std::function<void(const RecordView&)>& take,
                                const lmdb::DictionaryPtr& spare_dictionary = nullptr);

}  // namespace dkv
