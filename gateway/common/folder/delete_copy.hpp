// The only way to delete the folder of a shard's copy. actors/last-copy.md lists each caller, and what
// replaces the records. tests/system/test_removed_copies.py fails if that list is incomplete.
#pragma once

#include <filesystem>

#include "messages/result.hpp"

namespace dkv {

/// `folder` lies in a data folder. It is renamed first, so that a crash leaves no half of a copy.
/// Errors: in_use if it holds writes that were set aside, which only an operator may delete; io_error.
Result<void> delete_copy(const std::filesystem::path& folder);

/// Deletes what a crash or an error has left of earlier calls. None may be running.
void finish_deletions(const std::filesystem::path& data);

}  // namespace dkv
