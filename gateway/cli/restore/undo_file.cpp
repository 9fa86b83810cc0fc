#include "gateway/cli/restore/undo_file.hpp"

#include <cstdlib>
#include <unistd.h>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "gateway/cli/access/private_file.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// A batch of small puts may replace many large values, so lines are written before the batch ends.
constexpr std::size_t kUndoBufferBytes = std::size_t{1} << 20;

UndoEntry undo_entry_of(const Operation& write, OperationResult found) {
  UndoNote note{.time_ms = unix_time_ms(), .wrote_ttl_ms = write.ttl.ms, .replaced = found.version};
  if (write.code == OpCode::put) note.wrote = digest_of_write(write.value, write.content_type);
  return {{std::string(write.key), found.version, std::move(found.value), found.ttl_ms,
           found.content_type ? *found.content_type : ""},
          note};
}

/// Empty unless the variable holds an absolute path.
Path folder_in_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr && *value == '/' ? value : "";
}

Result<Path> default_undo_path() {
  DKV_TRY(const auto folder, default_undo_folder());
  std::string time = backup::utc_text(unix_time_ms());
  std::erase(time, ':');  // scp and some file systems do not take it
  return folder / ("undo-" + time + '-' + std::to_string(::getpid()) + ".jsonl");
}

Result<Path> given_undo_path(const std::string& text) {
  std::error_code failure;
  Path path = std::filesystem::absolute(text, failure);
  if (failure) return file_error(text, failure.message());
  if (text == "-" || is_present(path)) return file_error(text, "--undo needs the name of a new file");
  return path;
}

/// Creates the file and removes it again, because permissions alone do not show whether that works.
Result<void> probe_undo_path(const Path& path, std::uint64_t needed_bytes) {
  if (auto created = create_private_file(path, undo_file_start({})); !created) return created;
  std::error_code failure;
  std::filesystem::remove(path, failure);
  const std::uint64_t free_bytes = std::filesystem::space(folder_of(path), failure).available;
  if (failure || free_bytes >= needed_bytes) return {};
  return file_error(folder_of(path), format_size(needed_bytes) + " of free space are needed, but it has " +
                                         format_size(free_bytes));
}

Result<void> with_undo_advice(const Result<void>& written) {
  if (written) return {};
  return Error{Errc::io_error, "cannot write the undo file: " + written.error().message +
                                   ". Choose another place with --undo FILE, or pass --no-undo"};
}

}  // namespace

Result<Path> default_undo_folder() {
  Path state = folder_in_variable("XDG_STATE_HOME");
  if (state.empty()) state = folder_in_variable("HOME") / ".local/state";
  if (state.is_relative()) return Error{Errc::bad_request, "neither XDG_STATE_HOME nor HOME is set"};
  return state / "distrikv";
}

Result<void> create_undo_folders(const Path& folder) {
  if (is_present(folder)) return {};
  auto created = create_undo_folders(folder_of(folder));
  if (created) created = create_private_folder(folder);
  return is_present(folder) ? Result<void>() : created;  // another restore may have been faster
}

void UndoFile::expect(const Operation& write, OperationResult found) {
  expected_bytes_ += std::uint64_t{found.omitted_bytes} * 4 / 3;  // as base64
  append_undo_entry(buffer_, undo_entry_of(write, std::move(found)));
  expected_bytes_ += buffer_.size();
  buffer_.clear();
}

Result<void> UndoFile::prepare() {
  const bool is_default = job_.settings.undo_path.empty();
  DKV_TRY(const auto path, is_default ? default_undo_path() : given_undo_path(job_.settings.undo_path));
  Path folder = folder_of(path);
  while (is_default && !is_present(folder)) folder = folder_of(folder);
  // A file that nobody asked for must not fill a disk, which a node may be using too.
  auto probed = probe_undo_path(folder / path.filename(), expected_bytes_ * (is_default ? 2 : 1));
  if (probed) path_ = path;
  return probed;
}

std::string UndoFile::describe() const {
  return printable(path_.string()) + " (about " + format_size(expected_bytes_) + ')';
}

Result<void> UndoFile::add(const Operation& write, OperationResult found) {
  if (!is_prepared()) return {};
  if (found.version == Position{}) ++added_keys_;
  const UndoEntry entry = undo_entry_of(write, std::move(found));
  if (++entries_ == 1) id_ = undo_file_id(entry);
  append_undo_entry(buffer_, entry);
  return buffer_.size() < kUndoBufferBytes ? Result<void>() : with_undo_advice(write_buffer());
}

Result<void> UndoFile::sync() {
  if (origin_.entries == entries_) return {};
  auto done = write_buffer();
  if (done) done = file_->sync();
  if (!done) return with_undo_advice(done);
  // It needs no sync of its own: a reader also accepts more entries than it counts.
  origin_.entries = entries_;
  return with_undo_advice(file_->write(0, {undo_file_start(origin_)}));
}

Json UndoFile::to_json() const {
  if (!file_) return nullptr;
  return {{"path", path_.string()},
          {"records", entries_ - added_keys_},
          {"command", command("import")},
          {"added", added_keys_},
          {"undo_command", command("undo")}};
}

Result<void> UndoFile::create() {
  DKV_TRY(const auto target, job_.client.topology());
  origin_ = {target->name, lineage_of(*target)};
  auto created = create_undo_folders(folder_of(path_));
  if (created) created = create_private_file(path_, undo_file_start(origin_));
  if (!created) return created;
  DKV_TRY(file_, PosixDisk(folder_of(path_)).open(path_.filename(), /*create=*/false));
  print_instructions();
  return {};
}

Result<void> UndoFile::write_buffer() {
  if (buffer_.empty()) return {};
  if (!file_) {
    if (auto created = create(); !created) return created;
  }
  auto written = file_->write(file_->size(), {buffer_});
  buffer_.clear();
  return written;
}

void UndoFile::print_instructions() {
  if (!is_prepared() || std::exchange(has_printed_instructions_, true)) return;
  print_escaped("To undo this:\n  " + command("undo") +
                    "\nTo bring back only the deleted and overwritten records:\n  " + command("import") +
                    "\nThat does not delete the added keys, and it overwrites later changes.",
                stderr);
}

std::string UndoFile::command(const std::string& name) const {
  return cluster_command(name + ' ' + quoted_for_shell(path_.string()), job_.options);
}

}  // namespace dkv::cli
