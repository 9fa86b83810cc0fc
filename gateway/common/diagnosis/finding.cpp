#include "gateway/common/diagnosis/finding.hpp"

#include <algorithm>

namespace dkv {

namespace {

template <class Part>
void add_missing_parts(std::vector<Part>& parts, const std::vector<Part>& others) {
  for (const Part& other : others) {
    if (std::ranges::find(parts, other) == parts.end()) parts.push_back(other);
  }
}

}  // namespace

void absorb(Finding& finding, const Finding& other) {
  if (!other.what.empty()) add_missing_parts(finding.details, {as_sentence(other.what)});
  add_missing_parts(finding.details, other.details);
  add_missing_parts(finding.impact, other.impact);
  add_missing_parts(finding.automatic, other.automatic);
  add_missing_parts(finding.actions, other.actions);
  std::ranges::stable_sort(finding.actions, {}, &Remedy::risk);
}

std::string one_line(const Finding& finding) {
  std::string line = finding.what;
  for (const auto* part : {&finding.details, &finding.impact, &finding.automatic}) {
    for (const std::string& sentence : *part) append_sentence(line, sentence);
  }
  for (const Remedy& action : finding.actions) {
    append_sentence(line, action.text);
    if (!action.command.empty()) line += " " + action.command.text();
    if (!action.note.empty()) line += " (" + action.note + ").";
  }
  return line;
}

Findings by_severity(Findings findings) {
  std::ranges::stable_sort(findings, {}, &Finding::severity);
  return findings;
}

std::string as_sentence(std::string text) {
  for (const char* word : {"the ", "node ", "most ", "keeper ", "keepers ", "shard ", "shards "}) {
    if (text.starts_with(word)) text[0] = static_cast<char>(text[0] - 'a' + 'A');
  }
  return text;
}

void append_sentence(std::string& text, const std::string& sentence) {
  if (text.empty() || sentence.empty()) {
    text += sentence;
  } else {
    text += (text.ends_with('.') ? " " : ". ") + as_sentence(sentence);
  }
}

}  // namespace dkv
