// Saves what a restore changes, for `distrikv undo` and `distrikv import`. undo_format.hpp has the lines.
//
// A write is sent only after its whole line is synced, and counted in the origin. So a reader may ignore an
// incomplete last line, and can still tell a truncated copy. The file is created with its first entry.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "actors/runtime/disk.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/restore/undo_format.hpp"

namespace dkv::cli {

/// $XDG_STATE_HOME/distrikv, which may not exist yet. Errors: bad_request.
Result<std::filesystem::path> default_undo_folder();
/// Each new folder is synced, so that a power loss cannot take a file away with it. Errors: bad_request.
Result<void> create_undo_folders(const std::filesystem::path& folder);

class UndoFile {
 public:
  explicit UndoFile(const RestoreJob& job) : job_(job) {}

  /// For the preview: counts the space that add() will need.
  void expect(const Operation& write, OperationResult found);
  /// Chooses the path, and checks that the expected records can be written there. It leaves no file behind.
  /// Errors: bad_request.
  Result<void> prepare();
  /// Whether prepare() has succeeded. Otherwise add() and sync() do nothing.
  bool is_prepared() const { return !path_.empty(); }
  /// The path and the expected size.
  std::string describe() const;

  /// Says on stderr how to use the file, once. The first write calls it too.
  void print_instructions();
  /// `write` is a put or a delete. `found` is a read of its key, or has no version if the key is missing.
  /// Errors: io_error.
  Result<void> add(const Operation& write, OperationResult found);
  /// After it succeeds, the added writes may be sent. Errors: io_error.
  Result<void> sync();

  /// The path, the counts and the commands. Null if no file was written.
  Json to_json() const;
  /// Its undo_file_id(). Empty without entries.
  const std::string& id() const { return id_; }

 private:
  Result<void> create();
  Result<void> write_buffer();
  std::string command(const std::string& name) const;

  const RestoreJob& job_;
  std::filesystem::path path_;
  std::unique_ptr<File> file_;
  std::string buffer_;
  std::string id_;
  std::uint64_t expected_bytes_ = 0;
  UndoOrigin origin_;  // counts the synced entries
  std::uint64_t entries_ = 0;
  std::uint64_t added_keys_ = 0;  // some of `entries_`
  bool has_printed_instructions_ = false;
};

}  // namespace dkv::cli
