// Opens what a node has on disk of a shard. A folder of which a part is missing is no copy of anything: what
// is left is set aside, and the member begins with an empty one, of another incarnation, so that nothing that
// the old one had counts for it.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "actors/assembly.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/common/folder/data_folder.hpp"

namespace dkv {

/// `say` is called when something was set aside. Errors: those of the folder, the log and the store.
Result<MemberStorage> open_shard_storage(const DataFolder& data, const ShardInfo& shard,
                                         const std::function<void(LogLevel, std::string_view)>& say,
                                         const LmdbOptions& options = {});

/// The shard whose log is in `shard-NAME`, if a log can be read there. Changes nothing.
std::optional<ShardId> logged_shard(const DataFolder& data, const std::string& name);

}  // namespace dkv
