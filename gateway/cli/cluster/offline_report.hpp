// What `distrikv check` and `distrikv salvage` share.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/console.hpp"
#include "gateway/recovery/salvage/shard_check.hpp"

namespace dkv::cli {

std::vector<ShardReport> check_with_progress(const DataFolder& data, const std::vector<std::string>& shards);

Json position_json(const Position& position);

}  // namespace dkv::cli
