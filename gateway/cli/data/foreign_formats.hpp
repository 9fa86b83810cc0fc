// Files that people give to `import` although it cannot read them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dkv::cli {

/// What a file with these first bytes is, and what to import instead. Nothing if the format is unknown.
std::optional<std::string> describe_foreign_format(std::string_view beginning);

}  // namespace dkv::cli
