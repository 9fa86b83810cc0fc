// Checks and repairs the small files of a data folder. The others need no protection: `starts` and `repairs`
// are hints, `lock` is rewritten at each start, and of `secured` only the existence counts.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"

namespace dkv {

struct FileDamage {
  std::string file;  // relative to the data folder
  bool is_repairable = false;
  std::string remedy;  // what the next start does, or else what the operator has to do
};

/// Changes nothing. Errors: io_error.
Result<std::vector<FileDamage>> check_small_files(const DataFolder& data);

/// Rewrites damaged files from their copies, and adds the copies that are missing. It reports repairs and
/// failures through `warn`. A failure stops nothing, because readers use the copies too. The keeper repairs
/// its own files.
void repair_small_files(const DataFolder& data, const std::function<void(const std::string&)>& warn);

}  // namespace dkv
