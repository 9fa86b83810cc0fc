// Reads the records of a restore point, and shows progress. An open point postpones the folder's retention,
// so the caller closes it before it prints the result, which may wait for a pager.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/recovery/backup/folder/folder_reader.hpp"
#include "gateway/recovery/backup/record_map.hpp"

namespace dkv::cli {

/// Calls `visit` if the point has the key. It needs no temporary file. Errors: those of replay().
Result<void> read_point_key(backup::StoredPoint& point, std::string_view key,
                            const backup::VisitRecord& visit);

/// Calls `visit` for each selected record, in no order. It reads only `shards`, unless that is empty. An
/// empty `scratch_folder` selects the default. Errors: those of replay() and of the scratch map.
Result<void> read_point_records(backup::StoredPoint& point, backup::KeySelection keys,
                                const std::string& scratch_folder, const backup::VisitRecord& visit,
                                const std::vector<ShardId>& shards = {});

/// Appends the output for a record to an empty string. It may append nothing.
using FormatRecord = std::function<Result<void>(std::string& out, const backup::RestoredRecord&)>;

/// The output for each selected record, by key. The rest is as in read_point_records().
Result<std::unique_ptr<backup::Scratch>> sort_point_records(backup::StoredPoint& point,
                                                            backup::KeySelection keys,
                                                            const std::string& scratch_folder,
                                                            const FormatRecord& format,
                                                            const std::vector<ShardId>& shards = {});

/// Errors: bad_request or too_large if no record can have this key.
Result<void> check_user_key(std::string_view key);

}  // namespace dkv::cli
