// CLI11 reads 010 as octal. Every option that takes an integer passes through this first.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <string>

namespace dkv {

/// Removes the leading zeros of a number.
inline CLI::Validator decimal_option() {
  const auto convert = [](std::string& text) {
    const std::size_t first = std::min(text.find_first_not_of(" \t+-"), text.size());
    std::size_t end = first;
    while (end + 1 < text.size() && text[end] == '0' &&
           std::isdigit(static_cast<unsigned char>(text[end + 1])) != 0)
      ++end;
    text.erase(first, end - first);
    return std::string();
  };
  return {convert, ""};
}

}  // namespace dkv
