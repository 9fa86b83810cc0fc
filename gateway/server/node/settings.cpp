#include "gateway/server/node/settings.hpp"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <string_view>
#include <toml++/toml.h>
#include <unistd.h>

#include "gateway/server/node/logging.hpp"

namespace dkv {
namespace {

constexpr std::string_view kVariablePrefix = "DISTRIKVD_";
constexpr const char* kConfigVariable = "DISTRIKVD_CONFIG";
constexpr const char* kNoConfigFile = "/dev/null";
/// Also bounds toml++'s recursion, which nests once for each dot of a key.
constexpr std::size_t kMaxConfigBytes = 16 << 10;

[[noreturn]] void refuse_setting(const std::string& where, const std::string& problem) {
  throw CLI::ValidationError(single_line(where + ": " + problem));
}

/// Accepts log-level, log_level and LOG_LEVEL. Null if there is no such option, or only on the command line.
CLI::Option* find_setting(CLI::App& app, std::string_view spelling) {
  std::string name = "--";
  for (const char c : CLI::detail::to_lower(std::string(spelling))) name += c == '_' ? '-' : c;
  if (name == "--config" || name == "--init" || name == "--help" || name == "--version") return nullptr;
  return app.get_option_no_throw(name);
}

/// Does nothing if the option has a value already.
void apply_setting(CLI::Option& option, const std::vector<std::string>& values, const std::string& where) {
  if (option.count() > 0 || values.empty()) return;
  try {
    for (const std::string& value : values) {
      if (option.get_delimiter() == '\0') {
        option.add_result(value);
        continue;
      }
      for (const std::string& item : CLI::detail::split(value, option.get_delimiter()))
        option.add_result(CLI::detail::trim_copy(item));
    }
    option.run_callback();
  } catch (const CLI::ConversionError&) {
    refuse_setting(where, "invalid value \"" + values.front() + "\"" +
                              (option.get_expected_min() == 0 ? "; use true or false" : ""));
  } catch (const CLI::ParseError& error) {
    const std::string prefix = option.get_name() + ": ";
    const std::string problem = error.what();
    refuse_setting(where, problem.substr(problem.starts_with(prefix) ? prefix.size() : 0));
  }
}

void apply_environment(CLI::App& app, std::vector<std::string>& warnings) {
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::size_t equals = text.find('=');
    if (!text.starts_with(kVariablePrefix) || equals == std::string_view::npos) continue;
    const std::string name(text.substr(0, equals));
    // An env file that was saved on Windows leaves a carriage return.
    const std::string value = CLI::detail::trim_copy(std::string(text.substr(equals + 1)));
    if (value.empty() || name == kConfigVariable) continue;
    if (auto* option = find_setting(app, name.substr(kVariablePrefix.size()))) {
      apply_setting(*option, {value}, name);
    } else {
      warnings.push_back("ignoring the environment variable " + name + ": there is no such option");
    }
  }
}

std::string position_in_config(const std::string& path, const toml::source_region& region) {
  return path + ":" + std::to_string(region.begin.line);
}

toml::table parse_config_file(CLI::App& app, const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text(kMaxConfigBytes + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad())
    refuse_setting(path, std::string("cannot be read: ") + std::strerror(errno));
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > kMaxConfigBytes) refuse_setting(path, "is larger than 16 KiB, the limit for --config");
  if (text.find('\0') != std::string::npos) refuse_setting(path, "is UTF-16 or binary; save it as UTF-8");
  try {
    return toml::parse(text, path);
  } catch (const toml::parse_error& error) {
    const std::size_t number = error.source().begin.line;
    const auto lines = CLI::detail::split(text, '\n');
    const std::string line = number >= 1 && number <= lines.size() ? lines[number - 1].substr(0, 80) : "";
    // Any other line may be a secret: the wrong file was named, or its contents were pasted.
    const CLI::Option* option = find_setting(app, CLI::detail::trim_copy(line.substr(0, line.find('='))));
    const bool is_shown = option != nullptr && option->get_name() != "--credentials";
    refuse_setting(position_in_config(path, error.source()),
                   (is_shown ? CLI::detail::trim_copy(line) + ": " : "") + std::string(error.description()) +
                       ". The file must be TOML in UTF-8, with lines such as: log-level = \"info\"");
  }
}

/// The value as it would be typed on the command line.
std::string setting_text(const toml::node& value, const CLI::Option& option, const std::string& where) {
  const bool is_flag = option.get_expected_min() == 0;
  if (const auto* flag = value.as_boolean(); flag != nullptr && is_flag)
    return flag->get() ? "true" : "false";
  if (const auto* number = value.as_integer()) return std::to_string(number->get());
  const auto* text = value.as_string();
  if (text == nullptr)
    refuse_setting(where, is_flag ? "must be true or false" : "must be text in quotes, or a whole number");
  if (single_line(text->get()) != text->get()) refuse_setting(where, "must not contain control characters");
  return text->get();
}

std::vector<std::string> setting_texts(const toml::node& value, const CLI::Option& option,
                                       const std::string& where) {
  const toml::array* array = value.as_array();
  if (array == nullptr) return {setting_text(value, option, where)};
  if (option.get_items_expected_max() <= 1) refuse_setting(where, "takes one value, not a list");
  std::vector<std::string> texts;
  for (const toml::node& item : *array) texts.push_back(setting_text(item, option, where));
  return texts;
}

void apply_config_file(CLI::App& app, const std::string& path) {
  std::map<const CLI::Option*, std::string> spellings;
  const toml::table table = parse_config_file(app, path);
  for (const auto& [key, value] : table) {
    const std::string name(key.str());
    const std::string where = position_in_config(path, key.source()).append(": ").append(name);
    if (value.is_table() || value.is_array_of_tables())
      refuse_setting(where, "this file has no sections. Name a topology file with: topology = \"FILE\"");
    CLI::Option* option = find_setting(app, name);
    if (option == nullptr) refuse_setting(where, "unknown key; the keys are the options of distrikvd --help");
    if (const auto [first, is_new] = spellings.emplace(option, name); !is_new)
      refuse_setting(where, "is also set as " + first->second);
    apply_setting(*option, setting_texts(value, *option, where), where);
  }
}

/// Older versions of CLI11 do this for every option. A template, because they lack the call.
template <class Option>
void call_before_requirements(Option& option) {
  if constexpr (requires { option.get_callback_priority(); })
    option.callback_priority(decltype(option.get_callback_priority())::PreRequirementsCheck);
}

}  // namespace

void add_settings(CLI::App& app, std::vector<std::string>& warnings) {
  // CLI11 calls this after it has read the command line, and before it checks which options are required.
  const auto apply = [&app, &warnings](const std::string& path) {
    if (app.count("--help") + app.count("--version") > 0) return;
    apply_environment(app, warnings);
    if (path != kNoConfigFile) apply_config_file(app, path);
  };
  const char* variable = std::getenv(kConfigVariable);
  CLI::Option* const config =
      app.add_option_function<std::string>("--config", apply, "Read options from this TOML file");
  config->option_text("FILE")
      ->check([](const std::string& path) { return path.empty() ? "must name a file" : ""; })
      ->default_str(variable != nullptr && *variable != '\0' ? variable : kNoConfigFile)
      ->force_callback();
  call_before_requirements(*config);
}

}  // namespace dkv
