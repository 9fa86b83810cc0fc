// Tells a put that overwrites a record from one that adds a key, for `history --summary`. The log does not.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_set>

#include "gateway/recovery/backup/folder/change_reader.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::cli {

/// The hashes of the selected keys that exist. It gives up if they would take much time or memory.
class KnownKeys {
 public:
  /// Starts with the keys of this point. It also gives up if that cannot be read.
  void load(const std::string& folder, backup::PointInfo point, backup::KeySelection keys,
            const std::string& scratch_folder);
  /// Applies the next change, and returns whether its key existed.
  bool apply(const backup::LoggedChange& change);
  /// False before load(), and once it has given up. Then no result of apply() counts.
  bool is_complete() const { return is_complete_; }

 private:
  void give_up();

  std::unordered_set<std::size_t> hashes_;
  bool is_complete_ = false;
};

}  // namespace dkv::cli
