// Checks the log and the store of one replica in the data folder of a stopped node. Changes nothing.
#pragma once

#include <string>

#include "actors/log/log.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "gateway/common/folder/data_folder.hpp"

namespace dkv {

struct ShardReport {
  std::string name;
  StoreSurvey store{};
  LogSurvey log{};
  std::string unchecked{};  // why it could not be checked, or nothing
  Problems problems{};      // files are named as in the shard's folder
  bool is_marked = false;   // the node has found damage; that is one of the problems
};

ShardReport check_shard(const DataFolder& data, const std::string& name, const CheckProgress& progress);

}  // namespace dkv
