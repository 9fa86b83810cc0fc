// Files and folders that the disk cannot read at all. Nothing here deletes records or votes.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "actors/runtime/failed_reads.hpp"
#include "gateway/common/folder/data_folder.hpp"

namespace dkv {

/// Whether the disk fails to list the folder, or to read the start of the file. A missing one is not
/// unreadable, nor is one that only lacks a permission.
bool is_unreadable(const std::string& path);

/// Tries with and without the page cache, which can hide a bad sector, and can also fail because of one
/// nearby. A read of no bytes stands for a whole file or folder. A file that is gone is no read error.
bool can_read_again(const FailedRead& read);

/// What keeps a shard's folder from being opened: a folder, a file that cannot even be opened, or the
/// incarnation together with its copy.
std::optional<std::string> unreadable_part(const DataFolder::ShardFolder& folder);

/// Replaces node.json, and renames founders, if they stay unreadable together with their copies.
/// The keeper's state stands in for them, so nothing happens without one. Call it before the folder is taken.
/// It waits for up to 10 s.
void replace_unreadable_files(const std::string& data, const std::function<void(const std::string&)>& warn);

/// Renames the keeper's folder if its state stays unreadable. The node then rejoins as a new keeper, so the
/// other keepers must be a majority. It waits for up to 10 s.
void replace_unreadable_keeper(const DataFolder& data, const std::function<void(const std::string&)>& warn);

}  // namespace dkv
