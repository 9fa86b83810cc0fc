// Small files that are there as a whole or not at all.
#pragma once

#include <optional>
#include <string>

#include "messages/result.hpp"

namespace dkv {

/// The whole of a small file; nothing when it does not exist.
Result<std::optional<std::string>> read_small_file(const std::string& path);

/// The same for a file that the node can do without: empty if it is missing or unreadable.
std::string text_or_empty(const std::string& path);

/// A new file of this content, instead of the one before, which is there until this one is durable.
Result<void> write_small_file(const std::string& path, const std::string& text);

}  // namespace dkv
