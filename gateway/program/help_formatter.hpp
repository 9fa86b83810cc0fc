// The layout of --help in distrikv and distrikvd.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace dkv {

/// Wraps descriptions, and shows an option's option_text() instead of its type and validators.
class HelpFormatter final : public CLI::Formatter {
 public:
  static constexpr std::size_t kColumns = 100;
  /// The type name of a positional argument that stands for the words after `--`.
  static constexpr const char* kAfterDashes = "--";

  /// Breaks lines at spaces. A word that is longer than `columns` stays whole.
  static std::string wrap(std::string text, std::size_t columns = kColumns) {
    std::size_t line = 0;
    std::size_t space = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
      if (text[i] == '\n') line = i + 1;
      if (text[i] == ' ') space = i;
      if (i < line + columns || space <= line) continue;
      text[space] = '\n';
      line = space + 1;
    }
    return text;
  }

  std::string make_option_opts(const CLI::Option* option) const override {
    return option->get_option_text().empty() ? "" : ' ' + option->get_option_text();
  }

  std::string make_option_usage(const CLI::Option* option) const override {
    if (option->get_type_name() != kAfterDashes) return CLI::Formatter::make_option_usage(option);
    return "-- " + make_option_name(option, true) + "...";
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    const bool is_required = option->get_required() && option->nonpositional();
    return wrap(option->get_description() + (is_required ? " (required)" : ""),
                kColumns - get_column_width());
  }
};

}  // namespace dkv
