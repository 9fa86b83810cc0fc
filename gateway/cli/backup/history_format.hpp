// The lines that `distrikv history` prints. Each ends with a newline.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gateway/recovery/backup/folder/change_reader.hpp"

namespace dkv::cli {

struct HistoryFormat {
  /// Something happened between two restore points. `after` has number 0 if the folder has no earlier one.
  struct Interval {
    backup::PointInfo after{};
    backup::PointInfo point{};
  };

  bool json = false;
  bool keys_only = false;
  bool shortens = false;  // long values in text

  std::string change(Interval interval, const backup::LoggedChange& logged) const;
  /// What a key held at a point.
  std::string value(backup::PointInfo point, const backup::RestoredRecord& record) const;
  std::string missing(backup::PointInfo point, std::string_view key) const;
  /// Changes in these shards are unknown.
  std::string gap(Interval interval, const std::vector<std::string>& shards) const;

 private:
  std::string with_value(Interval interval, const char* event, const backup::RestoredRecord& record) const;
};

}  // namespace dkv::cli
