#include "gateway/cli/parser.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <map>
#include <sstream>

#include "gateway/cli/command_index.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/common/program/help_formatter.hpp"
#include "topology/access/keys.hpp"

namespace dkv::cli {

namespace {

constexpr Help kProgramHelp{.name = "distrikv",
                            .summary = "Read and write keys, and manage a distri-kv cluster",
                            .details =
                                "These options may appear before or after the command. Run distrikv help "
                                "COMMAND for the options of a command.",
                            .examples = "distrikv set city Delhi\ndistrikv get city\ndistrikv status\n"};

std::string footer_of(const Help& help) {
  std::string text = HelpFormatter::wrap(help.details);
  text += text.empty() ? "Examples:\n" : "\n\nExamples:\n";
  std::istringstream examples(help.examples);
  for (std::string line; std::getline(examples, line);) text.append("  ").append(line).append("\n");
  return text + HelpFormatter::wrap(std::string("\nExit codes: ") + help.exit_codes + '.');
}

void declare_globals(CLI::App& app, GlobalOptions& options, Globals accepted) {
  const std::string usual_group = app.option_defaults()->get_group();
  app.option_defaults()->group("Global options");
  Usage usage(app);
  options.declare(usage, accepted);
  app.option_defaults()->group(usual_group);
}

/// A group may share its name with an earlier command, as in `backup DIR` and `backup list DIR`.
CLI::App* find_command(CLI::App& app, const std::string& name) {
  const auto found = app.get_subcommands([&](CLI::App* command) { return command->get_name() == name; });
  return found.empty() ? nullptr : found.front();
}

std::vector<Command*> in_help_order(const Commands& commands) {
  std::multimap<std::size_t, Command*> ranked;
  for (const auto& command : commands) {
    const Help help = command->help();
    ranked.emplace(index_entry_of(help.group != nullptr ? help.group->name : help.name).rank, command.get());
  }
  std::vector<Command*> ordered;
  ordered.reserve(ranked.size());
  for (const auto& [rank, command] : ranked) ordered.push_back(command);
  return ordered;
}

/// Parsing then stores the selected command in `chosen`.
void declare_commands(CLI::App& app, const Commands& commands, GlobalOptions& options, Command*& chosen) {
  std::map<const CommandGroup*, CLI::App*> parents{{nullptr, &app}};
  for (Command* command : in_help_order(commands)) {
    const Help help = command->help();
    CLI::App*& parent = parents[help.group];
    if (parent == nullptr) parent = find_command(app, help.group->name);
    if (parent == nullptr) {
      parent = app.add_subcommand(help.group->name, help.group->summary)->require_subcommand(1);
      parent->footer("Run distrikv " + parent->get_name() + " COMMAND --help for the options of a command.");
      declare_globals(*parent, options, Globals::all);
    }
    CLI::App& added = *parent->add_subcommand(help.name, help.summary);
    added.footer(footer_of(help))->callback([&chosen, command] {
      if (chosen == nullptr) chosen = command;  // the innermost command is called first
    });
    Usage usage(added);
    command->declare(usage);
    declare_globals(added, options, help.globals);
  }
  // Last, because a subcommand inherits its parent's heading.
  for (CLI::App* command : app.get_subcommands({})) command->group(index_entry_of(command->get_name()).heading);
}

/// Parses the command line. A command's trailing words bypass CLI11, which would split "[a,b]".
void parse_words(CLI::App& app, const Commands& commands, int argc, char** argv) {
  // CLI11 takes them from the back.
  std::vector<std::string> words(std::reverse_iterator(argv + argc), std::reverse_iterator(argv + 1));
  for (const auto& command : commands) {
    std::vector<std::string>* trailing = command->trailing_words();
    if (trailing == nullptr) continue;
    const Help help = command->help();
    CLI::App& parent = help.group != nullptr ? *find_command(app, help.group->name) : app;
    find_command(parent, help.name)->preparse_callback([&words, trailing](std::size_t) {
      const auto mark = std::find(words.rbegin(), words.rend(), "--");
      if (mark == words.rend()) return;
      trailing->assign(mark + 1, words.rend());
      words.erase(words.begin(), mark.base());
    });
  }
  app.parse(words);
}

/// Refuses `--option=`, as an unset shell variable leaves it. CLI11 would switch a flag on, and give any
/// other option the next word as its value.
void refuse_empty_options(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--") return;
    if (word.starts_with("--") && word.find('=') == word.size() - 1)
      throw CLI::ValidationError(word.substr(0, word.size() - 1), "the value after = is empty");
  }
}

/// Refuses `--start --end x`, as an unset and unquoted shell variable leaves it. CLI11 takes the second
/// option for the value of the first.
void refuse_options_as_values(const CLI::App& app, int argc, char** argv) {
  const auto find = [&](const std::string& word) {
    return word.starts_with("--") ? app.get_option_no_throw(word.substr(0, word.find('='))) : nullptr;
  };
  for (int i = 1; i + 1 < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--") break;
    const CLI::Option* option = word.find('=') == std::string::npos ? find(word) : nullptr;
    if (option == nullptr || option->get_items_expected_min() == 0) continue;
    // As a bound of a delete, a mistyped or short option would precede nearly every key.
    const std::string next = argv[i + 1];
    const bool is_bound = app.get_name() == "del-all" && (word == "--start" || word == "--end");
    if (find(next) == nullptr && !(is_bound && next.starts_with('-'))) continue;
    throw CLI::ValidationError(word,
                               "the value is missing; to give an option's name, write " + word + "=VALUE");
  }
  for (const CLI::App* command : app.get_subcommands()) refuse_options_as_values(*command, argc, argv);
}

/// The app, or the command of commands, that was given none; nullptr when none is missing.
const CLI::App* without_command(const CLI::App& app) {
  if (app.get_require_subcommand_min() == 0) return nullptr;
  const auto chosen = app.get_subcommands();
  return chosen.empty() ? &app : without_command(*chosen.front());
}

int refuse_usage(const std::string& problem) {
  print_escaped(without_tokens(problem) + "\nRun with --help for more information.", stderr);
  return kUsage;
}

std::vector<std::string> command_names(const CLI::App& at) {
  std::vector<std::string> names;
  for (const CLI::App* command : at.get_subcommands({})) names.push_back(command->get_name());
  return names;
}

/// The end of a message. Empty if `at` has no commands.
std::string list_commands(const CLI::App& at) {
  const std::vector<std::string> names = command_names(at);
  const std::string whose = at.get_parent() == nullptr ? "" : " of " + at.get_name();
  return names.empty() ? "" : "; the commands" + whose + " are " + CLI::detail::join(names, ", ");
}

/// CLI11 says only that a command is required. This names the first of `words`, and what `at` has instead.
int report_no_command(const CLI::App& at, const std::vector<std::string>& words) {
  const std::vector<std::string> names = command_names(at);
  std::string problem = "distrikv: a command is required";
  if (!words.empty()) {
    const bool is_option = words.front().starts_with('-');
    problem = std::string("distrikv: unknown ") + (is_option ? "option" : "command") + " \"" + words.front() + '"';
    if (const std::string meant = is_option ? "" : suggest_command(words.front(), names); !meant.empty())
      return refuse_usage(problem + "; did you mean \"" + meant + "\"?");
  }
  return refuse_usage(problem + list_commands(at));
}

/// The arguments, apart from the global options and their values.
std::vector<std::string> without_globals(const CLI::App& app, int argc, char** argv) {
  std::vector<std::string> words;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    const std::string name = word.substr(0, word.find('='));
    const CLI::Option* option = name.starts_with("--") ? app.get_option_no_throw(name) : nullptr;
    if (option == nullptr) {
      words.push_back(word);
    } else if (name == word && option->get_items_expected_min() > 0) {
      ++i;
    }
  }
  return words;
}

/// `distrikv help [COMMAND...]`. Ignores options, and the arguments of the command.
int print_help(CLI::App& app, const std::vector<std::string>& words) {
  CLI::App* at = &app;
  std::string parents;
  for (const std::string& word : words) {
    CLI::App* next = find_command(*at, word);
    if (next == nullptr && at->get_require_subcommand_min() > 0 && !word.starts_with('-')) return report_no_command(*at, {word});
    if (next == nullptr) break;
    parents += (parents.empty() ? "" : " ") + at->get_name();
    at = next;
  }
  std::fputs(at->help(parents).c_str(), stdout);
  return kOk;
}

constexpr const char* kBehind = "; put -- before a value that starts with a dash";

/// A word that the command takes for an option and does not know, or nothing.
std::string unknown_option(const CLI::App& command) {
  const std::vector<std::string> words = command.remaining();
  const auto end = std::find(words.begin(), words.end(), "--");
  const auto found = std::find_if(words.begin(), end, [](const auto& word) { return word.starts_with('-'); });
  return found == end ? "" : *found;
}

int report_usage(const CLI::App& app, const CLI::ParseError& error) {
  const auto kind = static_cast<CLI::ExitCodes>(error.get_exit_code());
  if (kind != CLI::ExitCodes::RequiredError && kind != CLI::ExitCodes::ExtrasError)
    return refuse_usage(error.what());
  if (const CLI::App* at = without_command(app)) return report_no_command(*at, app.remaining(true));
  // An unknown option first: that a value is missing, as CLI11 says, may be because it was taken for one.
  std::string problem = unknown_option(app);
  if (!problem.empty()) problem += " is not a global option; put it after the command";
  const CLI::App* command = &app;
  while (problem.empty() && !command->get_subcommands().empty()) {
    command = command->get_subcommands().front();
    problem = unknown_option(*command);
    if (problem.empty()) continue;
    const auto is_positional = [](const CLI::Option* option) { return option->get_positional(); };
    const bool takes_values = !command->get_options(is_positional).empty();
    problem += " is not an option of " + command->get_name() + (takes_values ? kBehind : "");
  }
  if (problem.empty()) {
    problem = error.what() + list_commands(*command);
    const auto is_missing = [](const CLI::Option* option) {
      return option->get_positional() && option->get_required() && option->count() == 0;
    };
    // (It may have been given, and taken for an option that there is.)
    if (!command->parse_order().empty() && !command->get_options(is_missing).empty()) problem += kBehind;
  }
  return refuse_usage("distrikv: " + problem);
}

Result<int> run_command(Command& command, const GlobalOptions& options) {
  auto result = command.run(options);
  const Help help = command.help();
  if (result || result.error().code != Errc::forbidden || !help.needs_admin) return result;
  const std::string group = help.group != nullptr ? std::string(help.group->name) + ' ' : "";
  return Error{Errc::forbidden, group + help.name + " needs the role admin"};
}

}  // namespace

int parse_and_run(const Commands& commands, int argc, char** argv) {
  GlobalOptions options;
  Command* chosen = nullptr;
  CLI::App app(kProgramHelp.summary, kProgramHelp.name);
  app.formatter(std::make_shared<HelpFormatter>());
  app.group("Subcommands");  // which nested commands inherit; CLI11 2.5 would write it in capitals
  app.set_version_flag("--version", "distrikv " DKV_VERSION);
  app.require_subcommand(1)->footer(footer_of(kProgramHelp));
  declare_globals(app, options, Globals::all);
  declare_commands(app, commands, options, chosen);
  const auto words = without_globals(app, argc, argv);
  if (!words.empty() && words.front() == "help")
    return print_help(app, std::vector<std::string>(words.begin() + 1, words.end()));
  try {
    refuse_empty_options(argc, argv);
    parse_words(app, commands, argc, argv);
    refuse_options_as_values(app, argc, argv);
    if (!options.nodes.empty() && !options.topology_file.empty())
      throw CLI::ExcludesError("--topology", "--node");
  } catch (const CLI::ParseError& error) {
    // --help and --version also throw, with code 0.
    if (error.get_exit_code() == 0) return app.exit(error);
    const int code = report_usage(app, error);
    for (const auto& command : commands) {
      const Help help = command->help();
      if (help.group == nullptr && !words.empty() && words.front() == help.name) command->on_usage_error();
    }
    return code;
  }
  const int result = conclude(run_command(*chosen, options), options.json);
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
    std::fprintf(stderr, "distrikv: cannot write to stdout\n");
    return kUnavailable;
  }
  return result;
}

}  // namespace dkv::cli
