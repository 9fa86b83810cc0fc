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

#if CLI11_VERSION_MAJOR > 2 || CLI11_VERSION_MINOR >= 5
  HelpFormatter() { right_column_width(kColumns); }  // or CLI11 would wrap the descriptions again
#endif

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

  /// From version 2.5 on, CLI11's own layout omits the label "Usage" and reflows the footer's examples.
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    std::string usage = CLI::detail::trim_copy(make_usage(app, ""));
    usage.insert(usage.find(':') + 1, ' ' + name);
    const std::string footer = app->get_footer();
    return app->get_description() + '\n' + usage + '\n' + make_positionals(app) + make_groups(app, mode) +
           make_subcommands(app, mode) + '\n' + (footer.empty() ? "" : footer + '\n');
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
