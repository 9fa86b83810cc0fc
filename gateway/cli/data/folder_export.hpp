// `distrikv export --data`: reads the records of a node's files, without a cluster. It changes none of them.
#pragma once

#include <string>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/recovery/backup/record_map.hpp"

namespace dkv::cli {

struct FolderExport {
  bool is_complete = true;  // false: the files are damaged, and the warnings say what is missing
  std::vector<std::string> warnings{};
  bool has_restore_marker = false;  // even outside the range
};

/// `path` is a data folder, or the folder of one copy. Passes the records in `range` to `take`, shard by
/// shard and in key order. An empty `scratch_folder` selects the default. Errors: bad_request if it is no
/// such folder, in_use if a node is using it, io_error, those of `take`.
Result<FolderExport> export_folder(const std::string& path, const ScanOptions& range,
                                   const std::string& scratch_folder, const backup::VisitRecord& take);

}  // namespace dkv::cli
