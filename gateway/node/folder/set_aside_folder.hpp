// The folder `set-aside`, with the writes that this node's shards have abandoned (R29). Replicas write those
// files beside their logs. The node moves them here, where they outlast the replica, and never deletes them.
// It also reports the folders of old copies that wait for an operator.
#pragma once

#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "gateway/node/folder/data_folder.hpp"

namespace dkv {

class SetAsideFolder {
 public:
  SetAsideFolder(const DataFolder& data, std::function<void(const std::string&)> warn)
      : data_(data), warn_(std::move(warn)) {}

  /// Moves new files here, and updates problems(). Call it regularly, and before a shard's folder is removed.
  void collect();
  /// For NodeStatus::problems: one for each file and kept folder. Any thread.
  std::vector<std::string> problems() const;

 private:
  const DataFolder& data_;
  std::function<void(const std::string&)> warn_;
  mutable std::mutex mutex_;
  std::vector<std::string> problems_;  // under the mutex
};

}  // namespace dkv
