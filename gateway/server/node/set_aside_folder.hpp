// The folder `set-aside`, with the writes that this node's shards have abandoned (R29). Replicas write those
// files beside their logs. The node moves them here, where they outlast the replica, and never deletes them.
// It also reports the folders of old copies that wait for an operator.
#pragma once

#include <mutex>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"
#include "messages/condition.hpp"

namespace dkv {

class SetAsideFolder {
 public:
  explicit SetAsideFolder(const DataFolder& data) : data_(data) {}

  /// Moves new files here, and updates problems(). Call it regularly, and before a shard's folder is removed.
  void collect();
  /// For NodeStatus::problems: one for each file and kept folder. Any thread.
  std::vector<NodeCondition> problems() const;

 private:
  const DataFolder& data_;
  mutable std::mutex mutex_;
  std::vector<NodeCondition> problems_;  // under the mutex
};

}  // namespace dkv
