// The file `repairs` of a data folder: one line "UNIX_SECONDS SHARD" for each copy that was rebuilt after
// damage in the last week. It is read anew at each refresh, so an operator can delete it while the node runs.
// Damaged lines are skipped.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv {

class RepairHistory {
 public:
  using Time = std::chrono::system_clock::time_point;
  static constexpr const char* kFile = "repairs";
  /// So many repairs in a week mean that the disk is failing.
  static constexpr std::size_t kFailingRepairs = 3;

  explicit RepairHistory(const std::string& data_folder) : file_(data_folder + "/" + kFile) {}

  void refresh(Time now);
  /// If the file cannot be written, the repair still counts until the process ends.
  Result<void> add(const std::string& shard, Time now);

  /// As of the last refresh() or add().
  std::size_t count() const { return repairs_.size(); }
  std::size_t count_of(const std::string& shard) const;
  const std::string& file() const { return file_; }

 private:
  struct Entry {
    std::int64_t unix_seconds = 0;
    std::string shard;
  };

  void load();
  Result<void> save();

  std::string file_;
  std::vector<Entry> repairs_;
  bool is_saved_ = true;
};

}  // namespace dkv
