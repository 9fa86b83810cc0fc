#include "gateway/cli/cluster/finding_view.hpp"

#include <array>
#include <cstdio>
#include <unistd.h>

#include "gateway/cli/cluster/prose.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/console.hpp"

namespace dkv::cli {

namespace {

/// Prints labels in a margin, and the text beside them.
class LabelledLines {
 public:
  /// Shows it beside the next line.
  void label(const std::string& text, Tone tone = Tone::plain, bool is_bold = false) {
    label_ = paint(text, tone, is_bold) + std::string(kMargin - text.size(), ' ');
  }

  void line(const std::string& painted) {
    std::printf("%s%s\n", label_.c_str(), painted.c_str());
    label_.assign(kMargin, ' ');
  }

  /// Later lines are indented by the width of `bullet`.
  void wrapped(const std::string& text, std::string bullet = "", Tone tone = Tone::plain,
               bool is_bold = false) {
    for (const std::string& part : wrap_words(text, kTerminalColumns - kMargin - bullet.size())) {
      line(bullet + paint(part, tone, is_bold));
      bullet.assign(bullet.size(), ' ');
    }
  }

  void sentences(const std::string& name, const std::vector<std::string>& texts) {
    label(name);
    for (const std::string& text : texts) wrapped(text);
  }

 private:
  static constexpr std::size_t kMargin = 13;

  std::string label_;
};

AdvisedCommand::Words connection_words(const GlobalOptions& options) {
  AdvisedCommand::Words words;
  for (const std::string& nodes : options.nodes) words.insert(words.end(), {"--node", nodes});
  if (!options.topology_file.empty()) words.insert(words.end(), {"--topology", options.topology_file});
  if (options.credentials) words.insert(words.end(), {"--credentials", *options.credentials});
  if (options.allow_open) words.emplace_back("--allow-open");
  return words;
}

void print_actions(const std::vector<Remedy>& actions, const GlobalOptions& options, LabelledLines& out) {
  out.label("  To do");
  for (std::size_t i = 0; i < actions.size(); ++i) {
    const Remedy& action = actions[i];
    const std::string number = actions.size() == 1 ? "" : std::to_string(i + 1) + ". ";
    const std::string indent(number.size(), ' ');
    if (action.risk == Risk::data_loss) {
      out.wrapped("Can lose data. " + action.text, number, Tone::bad);
    } else {
      out.wrapped(action.text, number);
    }
    if (!action.command.empty())
      out.line(indent + "  " + paint(action.command.text(connection_words(options)), Tone::plain, true));
    if (!action.note.empty()) out.wrapped("(" + action.note + ")", indent);
  }
}

void print_block(const FoldedFinding& folded, const GlobalOptions& options) {
  const Finding& finding = folded.finding;
  constexpr std::array kLabels{"CRITICAL", "PROBLEM", "WARNING", "NOTICE"};
  constexpr std::array kTones{Tone::bad, Tone::bad, Tone::warning, Tone::plain};
  const auto severity = static_cast<std::size_t>(finding.severity());
  LabelledLines out;
  std::printf("\n");
  out.label(kLabels.at(severity), kTones.at(severity), true);
  out.wrapped(as_sentence(finding.what) + " [" + std::string(name_of(finding.code)) + "]", "", Tone::plain,
              true);
  out.sentences("  Details", finding.details);
  out.sentences("  Impact", finding.impact);
  out.sentences("  Automatic", finding.automatic);
  print_actions(finding.actions, options, out);
  if (folded.parts.empty()) return;
  out.sentences("  Includes", {std::to_string(folded.parts.size()) + " findings. To list them, add --all."});
}

}  // namespace

void print_folded_findings(const std::vector<FoldedFinding>& findings, const GlobalOptions& options) {
  for (const FoldedFinding& finding : findings) print_block(finding, options);
}

void print_findings(const Diagnosis& diagnosis, const GlobalOptions& options) {
  if (isatty(STDOUT_FILENO) != 0) {
    for (const Finding& finding : by_severity(diagnosis.findings)) print_block({finding}, options);
    return;
  }
  for (const std::string& line : diagnosis.lines(Severity::warning)) print_escaped("Warning: " + line);
  for (const std::string& line : diagnosis.lines(Severity::notice)) print_escaped(line);
  for (const std::string& line : diagnosis.lines(Severity::problem)) print_escaped("! " + line);
}

}  // namespace dkv::cli
