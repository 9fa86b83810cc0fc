// Keeps each shard's ShardHistory over a clean stop, so that backups stay incremental after restarts. A file
// that is lost, stale or damaged only makes the next backup read the shard again.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "actors/backup/shard_history.hpp"

namespace dkv {

class HistoryFiles {
 public:
  /// The history that is kept in this shard folder, or an empty one.
  std::shared_ptr<ShardHistory> open(const std::string& folder);
  /// The replica has ended.
  void forget(const std::string& folder) { all_.erase(folder); }
  /// Requires that the actors have stopped.
  void save_all() const;

 private:
  std::map<std::string, std::shared_ptr<ShardHistory>> all_;  // by folder
};

}  // namespace dkv
