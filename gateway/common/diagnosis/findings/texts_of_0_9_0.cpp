#include "gateway/common/diagnosis/findings/texts_of_0_9_0.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <sstream>
#include <vector>

namespace dkv {

namespace {

/// The only command that a sentence may follow.
constexpr const char* kSalvage = "distrikv salvage ";

/// Each keeps its period.
std::vector<std::string> split_into_sentences(const std::string& text) {
  std::vector<std::string> sentences;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(". ", at), text.size());
    sentences.push_back(text.substr(at, end - at + 1));
    at = end + 2;
  }
  return sentences;
}

bool is_advice(const std::string& sentence) {
  constexpr std::array kOpenings{"Check ", "Delete ",  "Free ", "If ",   "Or ",
                                 "Raise ", "Replace ", "Send ", "Start "};
  return std::ranges::any_of(kOpenings, [&](const char* opening) { return sentence.starts_with(opening); });
}

/// A node's other commands are safe, and are shown unchanged. The arguments for a cluster have no spaces.
AdviceStep step_with_command(const std::string& text, const std::string& line) {
  if (line.starts_with(kSalvage)) {
    const std::size_t length = line.size() - (line.ends_with('.') ? 1 : 0);
    return {.text = text, .local_command = line.substr(0, length), .may_lose_data = true};
  }
  if (!line.starts_with("distrikv rebuild-keepers") && !line.starts_with("distrikv verify "))
    return {.text = text, .local_command = line};
  std::istringstream words(line.substr(line.find(' ')));
  return {.text = text,
          .arguments = std::vector<std::string>(std::istream_iterator<std::string>(words), {}),
          .may_lose_data = true};
}

}  // namespace

Explanation parse_problem_of_0_9_0(const std::string& text) {
  Explanation parts;
  const std::vector<std::string> sentences = split_into_sentences(text);
  for (const std::string& sentence : sentences) {
    const std::size_t colon =
        sentence.find(std::string(": ") + (&sentence == &sentences.back() ? "distrikv " : kSalvage));
    if (parts.what.empty()) {
      parts.what = sentence;
    } else if (colon != std::string::npos) {
      parts.advice.push_back(step_with_command(sentence.substr(0, colon + 1), sentence.substr(colon + 2)));
    } else if (!parts.advice.empty() || is_advice(sentence)) {
      parts.advice.push_back({sentence});
    } else {
      parts.details.push_back(sentence);
    }
  }
  return parts;
}

}  // namespace dkv
