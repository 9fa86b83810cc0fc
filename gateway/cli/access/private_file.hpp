// Writes files that other users must never be able to read, not even for a moment. Errors are bad_request.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv::cli {

using Path = std::filesystem::path;

struct FileContents {
  Path path;
  std::string text;
  bool is_secret = true;
};

/// "PATH: why".
Error file_error(const Path& path, const std::string& why);

/// Whether anything has this name, even a broken link.
bool is_present(const Path& path);

/// The folder that holds `path`; "." for a bare name.
Path folder_of(const Path& path);

/// Creates the folder with mode 700 unless it exists, and its parents with the usual mode.
Result<void> create_private_folder(const Path& folder);

/// Creates a durable file with mode 600. Fails if the name exists.
Result<void> create_private_file(const Path& path, const std::string& text);

/// Renames `staged` to `path`, or to the file that `path` links to. The owner and mode of a replaced file are
/// kept, except for a mode that lets every user read a secret.
Result<void> move_into_place(const Path& staged, const Path& path, bool is_secret = true);

/// Creates or atomically replaces each file whose text differs, in order. All are written before the first is
/// renamed, so that a certificate and its key change almost together.
Result<void> replace_files(const std::vector<FileContents>& files);

/// The absolute path without links of an existing file. Otherwise `path` itself.
Path link_target(const Path& path);

}  // namespace dkv::cli
