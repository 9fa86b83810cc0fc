// The records of backups and old data folders that the cluster's history lacks. They are kept in temporary
// files. Of a key that several sources have, the newest record counts.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "gateway/recovery/recover/surviving_history.hpp"
#include "gateway/recovery/restore/record_stream.hpp"

namespace dkv {

/// Errors of all functions: those of the scratch maps.
class LostWrites {
 public:
  /// Calls its argument once for each of its keys.
  using Source = std::function<Result<void>(const backup::VisitRecord&)>;

  /// `history` must outlive it. An empty `scratch_folder` selects the default.
  LostWrites(const SurvivingHistory& history, std::filesystem::path scratch_folder)
      : history_(history), scratch_folder_(std::move(scratch_folder)) {}

  /// The source's TTLs have run for `age_ms` since. Records that have expired are left out. Errors: also
  /// those of `source`.
  Result<void> add(const Source& source, std::uint64_t age_ms = 0);
  /// Adds the last values of a file of the folder `set-aside`. Errors: also those of read_set_aside().
  Result<void> add_set_aside(const std::filesystem::path& file, std::uint64_t now_ms);
  /// Call it after the last source, and before the functions below.
  Result<void> finish();

  std::uint64_t size() const { return size_; }
  /// The views last as long as this object. Nothing if the key has no lost write.
  Result<std::optional<backup::RestoredRecord>> find(std::string_view key);
  /// All records, from the first. The result must not outlive this object.
  std::unique_ptr<BatchSource> read();

 private:
  class Reader;

  const SurvivingHistory& history_;
  std::filesystem::path scratch_folder_;
  std::vector<std::unique_ptr<backup::Scratch>> sources_;
  std::unique_ptr<backup::Scratch> keys_;  // by their number, because a scratch map has no cursor
  std::uint64_t size_ = 0;
};

/// The backup's newest point from before the cluster's last cut. Errors: not_found; those of the folder.
Result<std::unique_ptr<backup::StoredPoint>> open_point_before_cut(const std::filesystem::path& folder,
                                                                   const Topology& cluster);

}  // namespace dkv
