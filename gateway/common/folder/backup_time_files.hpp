// Keeps the time of each shard's last backup in the folder of its copy, so that a restart does not forget it.
// A file that is lost or damaged does no harm: a replica learns the time from its primary again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "actors/runtime/measures.hpp"

namespace dkv {

class BackupTimeFiles {
 public:
  /// Gives `measures` the time that is kept in this shard folder, and keeps its changes from now on. Call it
  /// before the copy's actors start.
  void open(const std::string& folder, std::shared_ptr<ShardMeasures> measures);
  /// The copy has ended.
  void forget(const std::string& folder) { all_.erase(folder); }
  /// Writes the times that have changed. A followed backup changes them all the time, so each file is written
  /// at most once in ten seconds.
  void save(TimePoint now);
  /// Writes them in any case. Call it when the process ends.
  void save_all() { save(kNever - kInterval); }

 private:
  static constexpr Duration kInterval = 10s;

  struct Kept {
    std::shared_ptr<ShardMeasures> measures;
    std::uint64_t saved_ms = 0;
    TimePoint may_save_at{};
  };
  std::map<std::string, Kept> all_;  // by folder
};

}  // namespace dkv
