#include "gateway/common/diagnosis/advice/advised_command.hpp"

#include <algorithm>

#include "gateway/text/escaping.hpp"
#include "messages/text/list_text.hpp"

namespace dkv {

namespace {

std::string shell_line(const AdvisedCommand::Words& words) { return join(words, " ", quoted_for_shell); }

}  // namespace

AdvisedCommand AdvisedCommand::for_cluster(Words arguments) {
  return AdvisedCommand().then(std::move(arguments));
}

AdvisedCommand AdvisedCommand::local(const Words& words) { return shell_line(words); }

AdvisedCommand AdvisedCommand::then(Words arguments) const {
  AdvisedCommand longer = *this;
  longer.steps_.push_back(std::move(arguments));
  return longer;
}

std::string AdvisedCommand::text(const Words& options) const {
  std::string line = line_;
  for (Words words : steps_) {
    words.insert(std::ranges::find(words, "--"), options.begin(), options.end());
    line += line.empty() ? "distrikv " : " && distrikv ";
    line += shell_line(words);
  }
  return line;
}

}  // namespace dkv
