// The records of `restore --deleted`: each key that a restore point has, or that was put in the window after
// it, with its last value. They are sorted in temporary files. ../../recovery/backup/reading.md has the
// rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/cli/restore/restore_check.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/recovery/backup/folder/change_reader.hpp"
#include "gateway/recovery/backup/scratch.hpp"
#include "gateway/recovery/restore/record_stream.hpp"

namespace dkv::cli {

/// Call choose_end() and collect() first.
class LastValues {
 public:
  /// Both must outlive it. While `first` is open, retention deletes no file of the window.
  LastValues(const RestoreSettings& settings, backup::StoredPoint& first)
      : settings_(settings), first_(first) {}

  /// Points that are added after this call are ignored. Errors: bad_request if --until is before the first
  /// point; those of a folder.
  Result<void> choose_end();
  /// Reads the backup. Errors: those of its files, and of the scratch map.
  Result<void> collect();

  /// The records in key order. Only one reading may exist at a time.
  std::unique_ptr<BatchSource> read();
  backup::PointInfo end() const { return points_[end_]; }
  /// The highest one in the window.
  std::uint64_t topology_version() const { return topology_version_; }

  /// The preview's lines on what such a restore means. Each ends with a newline.
  std::string describe() const;
  void add_warnings(RestoreCheck& check) const;
  /// Adds `until` and `later_deletes` to the result of --json.
  void add_fields(Json& result) const;

 private:
  Result<void> read_logs();
  Result<void> read_interval(backup::ChangeReader& reader, std::size_t point);
  Result<void> read_later_interval(backup::ChangeReader& reader, std::size_t point);
  Result<void> drop_later_expiries();
  Result<void> take_point(backup::StoredPoint& point, const std::vector<ShardId>& shards);
  Result<void> store(const backup::RestoredRecord& record, backup::PointInfo point);

  const RestoreSettings& settings_;
  backup::StoredPoint& first_;
  std::string prefix_ = settings_.prefix.value_or("");
  backup::KeySelection keys_{.prefix = prefix_, .start = settings_.after, .end = settings_.before};
  std::vector<backup::PointInfo> points_;  // from the first to the newest
  std::size_t end_ = 0;                    // the index of the window's last point
  std::unique_ptr<backup::Scratch> records_;
  /// Of the writes after the window: Unix time in 8 bytes, 0 after an expiry, or empty without a TTL.
  std::unique_ptr<backup::Scratch> later_deadlines_;
  std::string buffer_;

  std::uint64_t topology_version_ = first_.point().topology->version;
  std::uint64_t unmarked_deletes_ = 0;  // in the window, while expiries were logged as deletes
  std::uint64_t later_deletes_ = 0;
  std::uint64_t gaps_ = 0;
  backup::PointInfo before_first_gap_;
  std::optional<Error> later_damage_;  // why the logs after the window were not read to their end
};

}  // namespace dkv::cli
