// A command that a finding advises. It stays a list of arguments until it is shown, so that each argument is
// quoted for the shell, and `status` can add the options with which it reached the cluster.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace dkv {

class AdvisedCommand {
 public:
  using Words = std::vector<std::string>;

  AdvisedCommand() = default;
  /// For a line that is already formatted, as in a node's report. It is shown unchanged.
  AdvisedCommand(std::string line) : line_(std::move(line)) {}
  AdvisedCommand(const char* line) : line_(line) {}

  /// `distrikv ARGUMENTS`, which contacts the cluster.
  static AdvisedCommand for_cluster(Words arguments);
  /// A program and its arguments. It contacts no cluster.
  static AdvisedCommand local(const Words& words);
  /// This command and, if it succeeds, `distrikv ARGUMENTS`. Requires one from for_cluster().
  AdvisedCommand then(Words arguments) const;

  bool empty() const { return line_.empty() && steps_.empty(); }
  /// The first argument of a command for the cluster, such as "promote". Otherwise the whole line.
  const std::string& name() const { return steps_.empty() ? line_ : steps_.front().front(); }
  /// A line for bash. Each command for the cluster also gets `options`.
  std::string text(const Words& options = {}) const;

  bool operator==(const AdvisedCommand& other) const { return text() == other.text(); }

 private:
  std::string line_;
  std::vector<Words> steps_;
};

}  // namespace dkv
