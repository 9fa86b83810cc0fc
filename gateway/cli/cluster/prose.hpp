// Prints the sentences of `status` and `heal`.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace dkv::cli {

inline constexpr std::size_t kTerminalColumns = 100;

/// Breaks the text at spaces into lines of at most `width` bytes. A longer word gets a line of its own.
std::vector<std::string> wrap_words(std::string_view text, std::size_t width);

/// One line in a pipe or a file. On a terminal, it is wrapped and indented.
void print_prose(const std::string& text);

}  // namespace dkv::cli
