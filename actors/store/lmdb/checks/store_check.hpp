// What `distrikv check` knows of a store: reads all of it, without LMDB (see pages.hpp).
#pragma once

#include <optional>
#include <string>

#include "actors/runtime/disk.hpp"
#include "actors/runtime/import.hpp"
#include "actors/runtime/survey.hpp"
#include "actors/store/lmdb/format/pages.hpp"
#include "messages/ids.hpp"

namespace dkv {

struct StoreSurvey {
  bool exists = false;              // else there has been no checkpoint, nor a start that got so far
  std::string format;               // as it says itself
  std::optional<ShardId> shard;     // whose it says it is
  std::optional<Position> applied;  // nothing: it cannot be read
  std::optional<Position> reached;  // a checkpoint that was cut short wrote events up to here
  std::optional<Import> import;     // a copy of the whole shard that is not complete yet
  std::uint64_t records = 0;        // that are as they were written
  std::uint64_t bytes = 0;          // of their keys and values
  std::uint64_t file_bytes = 0;
  std::string dictionary;  // empty: there is none, or it is damaged
  Problems problems;
};

/// How problems name the two large trees.
inline constexpr const char* kRecordsTreeName = "the database 'records'";
inline constexpr const char* kExpiryTreeName = "the database 'expiry'";

/// Reads and checks all of a store's file except its records and its expiry index: a few pages, and the free
/// list.
class StoreOutline {
 public:
  /// `file` must outlive it.
  explicit StoreOutline(
      const File& file, CheckProgress progress = [](std::uint64_t) {});
  StoreOutline(const StoreOutline&) = delete;
  StoreOutline& operator=(const StoreOutline&) = delete;

  /// A start died before its first commit.
  bool is_blank() const { return is_blank_; }
  /// Empty if they were not found.
  const LmdbPages::Tree& records() const { return records_; }
  const LmdbPages::Tree& expiry() const { return expiry_; }
  /// For walks of those trees. They add to the survey's problems.
  LmdbPages& pages() { return pages_; }
  StoreSurvey& survey() { return survey_; }
  void add_problem(std::optional<std::uint64_t> offset, std::string what);
  /// Errors: corrupt, with the first problem so far.
  Result<void> result() const;

 private:
  CheckProgress progress_;
  StoreSurvey survey_;
  LmdbPages pages_;
  LmdbPages::Tree records_;
  LmdbPages::Tree expiry_;
  bool is_blank_ = false;
};

/// Checks every page and every record of the store in `folder`, of which nothing is changed. Past a damaged
/// page it goes on with the next. Errors: io_error, the folder cannot be listed or the file not be opened;
/// wrong_version, it has another format of LMDB.
Result<StoreSurvey> check_store(Disk& folder, const CheckProgress& progress);

}  // namespace dkv
