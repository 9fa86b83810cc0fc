// The key that marks a cluster as partly restored. It names the restore point and says how far each chain has
// come, so that the restore can be resumed from any machine.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/common/diagnosis/findings/restore_findings.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"
#include "messages/result.hpp"

namespace dkv {

inline constexpr const char* kPointOfIncompleteRestore =
    "this restore point was taken during an incomplete restore, and lacks some of that backup's keys";

class RestoreMarker {
 public:
  /// Of a restore that has written nothing. `choice` is RestoreSettings::choice().
  RestoreMarker(const backup::StoredPoint& point, std::string choice);
  /// Errors: bad_request.
  static Result<RestoreMarker> decode(const std::string& text);
  std::string encode() const;

  const backup::PointInfo& point() const { return point_; }
  const std::string& choice() const { return choice_; }
  bool is_of(const backup::StoredPoint& stored) const;
  /// For each chain, how many of its first records were written.
  const std::vector<std::uint64_t>& done() const { return done_; }
  /// Batches may finish in any order.
  void add_done(std::size_t chain, std::uint64_t first, std::uint64_t count);

 private:
  RestoreMarker() = default;

  backup::PointInfo point_;
  std::string choice_;
  std::string cut_;  // tells the point from those of other backups
  std::vector<std::uint64_t> done_;
  std::map<std::pair<std::size_t, std::uint64_t>, std::uint64_t> early_;  // counts, by chain and first record
};

}  // namespace dkv
