// Declares a command's arguments and options to CLI11. Commands use this instead of CLI11's header, which is
// slow to compile.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "gateway/text/duration_text.hpp"
#include "messages/result.hpp"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace dkv::cli {

/// A declared argument or option, to which rules can be added. Input that breaks a rule is a usage error.
class Option {
 public:
  explicit Option(CLI::Option* option) : option_(option) {}

  Option required(bool is_required = true);
  Option optional() { return required(false); }
  Option not_empty();
  Option positive();
  /// Both bounds are inclusive.
  Option range(std::int64_t min, std::int64_t max);

  /// Whether the command line has it, even with an empty value. Call it after parsing.
  bool is_given() const;

  /// Allows at most one of these on a command line.
  static void exclusive(const std::vector<Option>& options);

 private:
  CLI::Option* option_;
};

/// Targets are written during parsing, and must outlive it. A target keeps its value if its option is absent.
/// A name without dashes declares a positional argument. `placeholder` stands for the value in the help text.
class Usage {
 public:
  explicit Usage(CLI::App& command) : command_(command) {}

  /// `Value` is one of the types that usage.cpp instantiates: a string, a list of strings or an integer.
  template <class Value>
  Option option(const char* name, const char* placeholder, Value& target, const char* help);

  /// A positional argument, required unless it is marked optional().
  template <class Value>
  Option argument(const char* name, Value& target, const char* help) {
    return option(name, "", target, help).required();
  }

  /// Shows a command's trailing_words() in its help. `misplaced` receives further words before `--`.
  void trailing(const char* name, std::vector<std::string>& misplaced, const char* help);

  Option flag(const char* name, bool& target, const char* help);
  Option flag(const char* name, std::function<void()> on_set, const char* help);

  /// `parse` converts the text to a Result. Its error becomes a usage error.
  template <class Value, class Parse>
  Option parsed(const char* name, const char* placeholder, Value& target, Parse parse, const char* help) {
    return add_parsed(name, placeholder, help, [&target, parse](const std::string& text) -> Result<void> {
      auto value = parse(text);
      if (!value) return value.error();
      target = *std::move(value);
      return {};
    });
  }

  /// `Value` is a duration, or an optional one.
  template <class Value>
  Option duration(const char* name, Value& target, const DurationRange& range, const char* help) {
    const auto read = [range](const std::string& text) { return read_duration(text, range); };
    return parsed(name, name[0] == '-' ? "DURATION" : "", target, read, help);
  }

  /// An option that takes one of several words, which the help text and shell completion list.
  template <class Value>
  Option choice(const char* name, Value& target, std::initializer_list<std::pair<const char*, Value>> choices,
                const char* help) {
    std::vector<std::string> words;
    for (const auto& one : choices) words.emplace_back(one.first);
    return add_choice(name, words, help, [&target, all = std::vector(choices)](std::size_t index) {
      target = all[index].second;
    });
  }

 private:
  Option add_parsed(const char* name, const char* placeholder, const char* help,
                    const std::function<Result<void>(const std::string&)>& take);
  Option add_choice(const char* name, const std::vector<std::string>& words, const char* help,
                    const std::function<void(std::size_t)>& take);

  CLI::App& command_;
};

}  // namespace dkv::cli
