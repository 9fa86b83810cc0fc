#include "actors/keeper/answer_times.hpp"

#include <algorithm>
#include <cstddef>

#include "actors/patience.hpp"

namespace dkv {

namespace {
// The registrar's rounds of more than half a minute.
constexpr std::size_t kMaxTimedQuestions = 64;
}  // namespace

void AnswerTimes::on_asked(std::uint64_t question, TimePoint now) {
  if (questions_.size() >= kMaxTimedQuestions) questions_.pop_front();
  if (waits_for_slow_) questions_.push_back({question, now, {}});
}

void AnswerTimes::on_answer(NodeId node, std::uint64_t question, TimePoint now) {
  const auto asked = std::ranges::find(questions_, question, &Question::id);
  if (asked != questions_.end() && asked->answered.insert(node).second) delays_[node] = now - asked->asked_at;
}

void AnswerTimes::on_refusal(NodeId node, std::uint64_t question, TimePoint now) {
  const Duration before = delays_[node];
  on_answer(node, question, now);
  delays_[node] = std::max(delays_[node], before);
}

void AnswerTimes::on_success() {
  if (questions_.empty()) return;
  std::erase_if(delays_, [&](const auto& one) { return !questions_.back().answered.contains(one.first); });
  questions_.clear();
}

Duration AnswerTimes::patience() const {
  Duration slowest{};
  for (const auto& [node, delay] : delays_) slowest = std::max(slowest, delay);
  return patience_for(slowest);
}

Duration AnswerTimes::patience(const std::vector<NodeId>& nodes) const {
  Duration slowest{};
  for (const NodeId node : nodes) {
    if (const auto found = delays_.find(node); found != delays_.end())
      slowest = std::max(slowest, found->second);
  }
  return patience_for(slowest);
}

}  // namespace dkv
