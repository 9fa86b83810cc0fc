// Prints the sentences of `status` and `heal`.
#pragma once

#include <cstddef>
#include <string>

namespace dkv::cli {

inline constexpr std::size_t kTerminalColumns = 100;

/// One line in a pipe or a file. On a terminal, it is wrapped and indented, but never within a command.
void print_prose(const std::string& text);

}  // namespace dkv::cli
