// CLI11 reads 010 as octal. Every option that takes an integer passes through this first.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <string>

namespace dkv {

/// Removes the leading zeros of a number. Refuses an empty value, which CLI11 would read as 0.
inline CLI::Validator decimal_option() {
  const auto convert = [](std::string& text) {
    if (text.empty()) return std::string("the value is empty");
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

/// Adds decimal_option() to the integer options of a program and its commands. Call it just before parsing.
/// It misses an option whose type_name() was replaced.
inline void read_integers_as_decimal(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) {
    const std::string type = option->get_type_name();
    if (type.starts_with("INT") || type.starts_with("UINT")) option->transform(decimal_option());
  }
  for (CLI::App* command : app.get_subcommands({})) read_integers_as_decimal(*command);
}

}  // namespace dkv
