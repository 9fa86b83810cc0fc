// The temporary file of an external merge sort. It only appends to LMDB, so each page is written once.
// Random inserts would rewrite a page for nearly every entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <lmdb.h>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "gateway/recovery/backup/scratch.hpp"

namespace dkv {

/// A run is a sequence of entries with ascending keys. No append follows a read. Views are valid as long as
/// this object. Errors: io_error, which names the folder.
class SortedRuns {
 public:
  SortedRuns() = default;
  SortedRuns(const SortedRuns&) = delete;
  SortedRuns& operator=(const SortedRuns&) = delete;
  ~SortedRuns();

  /// Call this first. The file has no name, so it vanishes with the process.
  Result<void> open(const std::filesystem::path& folder);
  /// Starts a new run unless `key` is above the previous one.
  Result<void> append(std::string_view key, std::string_view value);
  std::uint32_t count() const { return count_; }

  /// Requires count() == 1.
  Result<std::optional<std::string_view>> find(std::string_view key);
  /// Visits each key in order, with its value in the latest run, until `visit` fails.
  Result<void> merge(const backup::Scratch::Visitor& visit);

 private:
  struct Cursor {
    std::unique_ptr<MDB_cursor, void (*)(MDB_cursor*)> handle{nullptr, mdb_cursor_close};
    std::uint32_t run = 0;
    std::string_view key{};  // empty after the run's end
    std::string_view value{};
  };

  Result<void> outcome(int code) const;
  MDB_val stored_key(std::uint32_t run, std::string_view key);
  int commit_and_remap(unsigned next_flags);
  int seek(Cursor& cursor, std::string_view key);
  int move(Cursor& cursor, MDB_val key, MDB_cursor_op operation);
  void note_read(std::string_view bytes);

  std::filesystem::path folder_;
  MDB_env* env_ = nullptr;
  MDB_txn* txn_ = nullptr;
  MDB_dbi table_ = 0;
  std::uint32_t count_ = 0;
  std::string stored_key_;  // the last one that was appended or sought
  std::size_t uncommitted_bytes_ = 0;
  bool is_reading_ = false;
  Cursor finder_;
  std::unordered_set<std::uintptr_t> mapped_windows_;
  const char* lowest_ = nullptr;  // of all bytes that were read
  const char* highest_ = nullptr;
};

}  // namespace dkv
