// Helps a user find a command: the sections of `distrikv --help`, and a suggestion for an unknown word.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace dkv::cli {

struct IndexEntry {
  std::size_t rank = 0;  // in the whole list
  const char* heading = "";
};

/// `name` is a command's first word. One that is not in the index comes last, under "Other commands".
IndexEntry index_entry_of(std::string_view name);

/// The one of `names` that `word` misspells, or that other tools call so. Empty if there is none.
std::string suggest_command(std::string_view word, const std::vector<std::string>& names);

}  // namespace dkv::cli
