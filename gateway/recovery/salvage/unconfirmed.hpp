// Exports the records that a salvage has lost, from a copy at another log position. Such a key may have been
// changed or deleted since, so only an operator can decide to import it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"

namespace dkv {

struct UnconfirmedRecords {
  std::string source;
  std::string file;  // JSON lines, for `distrikv import`
  std::uint64_t records = 0;
};

/// Writes a file into `originals`, the damaged files of a finished salvage, for each of `sources` that has
/// such records. Leaves out keys that the shard's own files know more about, and expired and leased ones.
/// Errors: io_error, disk_full.
Result<std::vector<UnconfirmedRecords>> export_unconfirmed(const DataFolder& data, const std::string& shard,
                                                           const std::string& originals,
                                                           const std::vector<std::string>& sources);

}  // namespace dkv
