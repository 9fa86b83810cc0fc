#include "gateway/cli/usage.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "gateway/common/program/decimal_option.hpp"
#include "gateway/common/program/help_formatter.hpp"

namespace dkv::cli {

namespace {

Option with_placeholder(CLI::Option* option, const char* placeholder) {
  return Option(option->type_name(placeholder)->option_text(placeholder));
}

}  // namespace

Option Option::required(bool is_required) { return Option(option_->required(is_required)); }

Option Option::not_empty() {
  return Option(
      option_->check([](const std::string& text) { return text.empty() ? "the value is empty" : ""; }));
}

Option Option::positive() {
  return Option(option_->check([](const std::string& text) {
    return CLI::PositiveNumber(text).empty() ? "" : "must be a positive number";
  }));
}

Option Option::range(std::int64_t min, std::int64_t max) {
  return Option(option_->check([min, max](const std::string& text) {
    if (CLI::Range(min, max)(text).empty()) return std::string();
    return "must be an integer in the range " + std::to_string(min) + " to " + std::to_string(max);
  }));
}

bool Option::is_given() const { return option_->count() > 0; }

void Option::exclusive(const std::vector<Option>& options) {
  for (std::size_t i = 0; i < options.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) options[i].option_->excludes(options[j].option_);
  }
}

template <class Value>
Option Usage::option(const char* name, const char* placeholder, Value& target, const char* help) {
  CLI::Option* added = command_.add_option(name, target, help);
  if constexpr (std::is_integral_v<Value>) added->transform(decimal_option());
  // Otherwise a list option would also take the arguments that follow it.
  if (added->nonpositional()) added->allow_extra_args(false);
  return with_placeholder(added, placeholder);
}

template Option Usage::option(const char*, const char*, std::string&, const char*);
template Option Usage::option(const char*, const char*, std::vector<std::string>&, const char*);
template Option Usage::option(const char*, const char*, std::int64_t&, const char*);
template Option Usage::option(const char*, const char*, std::uint16_t&, const char*);
template Option Usage::option(const char*, const char*, std::uint32_t&, const char*);
template Option Usage::option(const char*, const char*, std::uint64_t&, const char*);

void Usage::trailing(const char* name, std::vector<std::string>& misplaced, const char* help) {
  command_.add_option(name, misplaced, help)->type_name(HelpFormatter::kAfterDashes);
}

Option Usage::flag(const char* name, bool& target, const char* help) {
  return Option(command_.add_flag(name, target, help));
}

Option Usage::flag(const char* name, std::function<void()> on_set, const char* help) {
  return Option(command_.add_flag_callback(name, std::move(on_set), help));
}

Option Usage::add_parsed(const char* name, const char* placeholder, const char* help,
                         const std::function<Result<void>(const std::string&)>& take) {
  const auto on_value = [name, take](const std::string& text) {
    if (const auto taken = take(text); !taken) throw CLI::ValidationError(name, taken.error().message);
  };
  return with_placeholder(command_.add_option_function<std::string>(name, on_value, help), placeholder);
}

Option Usage::add_choice(const char* name, const std::vector<std::string>& words, const char* help,
                         const std::function<void(std::size_t)>& take) {
  std::string listed;  // "{a,b}", which distrikv.bash reads
  for (const std::string& word : words) listed += (listed.empty() ? '{' : ',') + word;
  listed += '}';
  return add_parsed(name, listed.c_str(), help,
                    [words, listed, take](const std::string& text) -> Result<void> {
                      const auto found = std::find(words.begin(), words.end(), text);
                      if (found == words.end())
                        return Error{Errc::bad_request, '"' + text + "\" is not one of " + listed};
                      take(static_cast<std::size_t>(found - words.begin()));
                      return {};
                    });
}

}  // namespace dkv::cli
