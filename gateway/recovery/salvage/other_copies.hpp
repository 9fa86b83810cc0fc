// Finds the copies of a shard in the folders that `distrikv salvage --from` names.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/recovery/salvage/merge.hpp"

namespace dkv {

struct OtherCopies {
  std::vector<OtherCopy> copies{};
  /// A folder that may be of another cluster, whose log positions would look the same.
  std::optional<std::string> unproven{};
  std::vector<DataFolder> locks{};  // keep their nodes from starting
};

/// Each path is a shard's folder, or a data folder, whose set-aside copies count too. `own` is the data
/// folder that is being salvaged, and `saved` its state. Errors: bad_request (a path has no other copy of
/// `shard`), in_use, io_error.
Result<OtherCopies> find_other_copies(const std::vector<std::string>& paths, const ShardInfo& shard,
                                      const DataFolder& own, const SavedState& saved);

}  // namespace dkv
