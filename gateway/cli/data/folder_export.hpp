// `distrikv export --data`: reads the records of a node's files, without a cluster. It changes none of them.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/client/client.hpp"

namespace dkv::cli {

struct FolderExport {
  bool is_complete = true;  // false: the files are damaged, and the warnings say what is missing
  std::vector<std::string> warnings{};
  KeyGroup leased{};  // skipped
};

/// Returns false to stop.
using TakePage = std::function<bool(const ScanResult&)>;

/// `path` is a data folder, or the folder of one copy. Passes the records in `range` to `take`, shard by
/// shard and in key order. An empty `scratch_folder` selects the default. Errors: bad_request if it is no
/// such folder, in_use if a node is using it, io_error.
Result<FolderExport> export_folder(const std::string& path, const ScanOptions& range,
                                   const std::string& scratch_folder, const TakePage& take);

}  // namespace dkv::cli
