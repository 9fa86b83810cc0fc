// The scratch map of a replay, in memory while it is small and otherwise in temporary LMDB files.
#pragma once

#include <filesystem>
#include <memory>

#include "gateway/recovery/backup/replay.hpp"

namespace dkv {

/// `given`, unless it is empty. Then the first of $TMPDIR, /var/tmp and /tmp that is writable and not in
/// memory, or else the first writable one.
std::filesystem::path choose_scratch_folder(const std::filesystem::path& given);

/// An empty map in choose_scratch_folder(folder), which uses about 32 MiB of memory at most. It writes
/// each put at most once, and once more if get() is used. Its files vanish with the process.
/// Errors, also of its functions: io_error, which names the folder.
Result<std::unique_ptr<backup::Scratch>> make_lmdb_scratch(const std::filesystem::path& folder);

}  // namespace dkv
