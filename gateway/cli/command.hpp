// The interface of a `distrikv` command. A command keeps the values of its options in its own fields.
#pragma once

#include <memory>
#include <vector>

#include "gateway/cli/global_options.hpp"
#include "gateway/cli/usage.hpp"

namespace dkv::cli {

/// The first word of two-word commands, such as `shard` in `shard add`.
struct CommandGroup {
  const char* name;
  const char* summary;
};

/// A command's name and --help text. Text other than the examples is wrapped when it is printed.
struct Help {
  const CommandGroup* group = nullptr;
  const char* name = "";
  const char* summary = "";
  const char* details = "";
  const char* examples = "";  // one per line
  const char* exit_codes =
      "0 success, 1 key not found or condition failed, 2 usage error or access denied, 3 cluster unavailable "
      "or outcome "
      "unknown";
  Globals globals = Globals::all;
  /// A refusal then names that role, although the command's first request may need only a monitor.
  bool needs_admin = false;
};

class Command {
 public:
  virtual ~Command() = default;

  virtual Help help() const = 0;
  /// Binds the command's own arguments and options to its fields.
  virtual void declare(Usage& /*usage*/) {}
  /// If not null, receives all words after `--` unchanged. Otherwise they are arguments.
  virtual std::vector<std::string>* trailing_words() { return nullptr; }
  /// Called instead of run() if the command line is invalid. Some fields may be set.
  virtual void on_usage_error() {}
  /// Called at most once, after parsing. Prints the results, and returns the exit code. The caller passes an
  /// error to report().
  virtual Result<int> run(const GlobalOptions& options) = 0;
};

using Commands = std::vector<std::unique_ptr<Command>>;

template <class... Kinds>
void add(Commands& commands) {
  (commands.push_back(std::make_unique<Kinds>()), ...);
}

}  // namespace dkv::cli
