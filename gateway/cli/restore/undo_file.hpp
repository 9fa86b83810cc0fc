// Saves the records that a restore deletes or overwrites, for `distrikv import`.
//
//     file = {"distrikv_undo":1} newline, and then the lines of `distrikv export`
//
// A record is replaced only after its whole line is synced. The first line therefore allows an import to
// ignore an incomplete last line. The file is created with its first record.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "actors/runtime/disk.hpp"
#include "gateway/cli/restore/restore_job.hpp"

namespace dkv::cli {

class UndoFile {
 public:
  explicit UndoFile(const RestoreJob& job) : job_(job) {}

  /// For the preview: counts the space that this record will need.
  void expect(std::string_view key, OperationResult found);
  /// Chooses the path, and checks that the expected records can be written there. It leaves no file behind.
  /// Errors: bad_request.
  Result<void> prepare();
  /// Whether prepare() has succeeded. Otherwise add() and sync() do nothing.
  bool is_prepared() const { return !path_.empty(); }
  /// The path and the expected size.
  std::string describe() const;

  /// Says on stderr how to import the file, once. The first write calls it too.
  void print_instructions();
  /// `found` is a successful read. Errors: io_error.
  Result<void> add(std::string_view key, OperationResult found);
  /// After it succeeds, the added records may be replaced. Errors: io_error.
  Result<void> sync();

  /// The path, the number of records and the import command. Null if no file was written.
  Json to_json() const;

 private:
  Result<void> create();
  Result<void> write_buffer();
  std::string import_command() const;

  const RestoreJob& job_;
  std::filesystem::path path_;
  std::unique_ptr<File> file_;
  std::string buffer_;
  std::uint64_t expected_bytes_ = 0;
  std::uint64_t records_ = 0;
  std::uint64_t synced_records_ = 0;
  bool has_printed_instructions_ = false;
};

}  // namespace dkv::cli
