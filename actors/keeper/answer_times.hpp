// G6: measures how long nodes take to answer, also if the asker has given up meanwhile. A slow node thus gets
// more time at the next attempt. A dead or unreachable node sends no late answer, and gets none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "actors/runtime/time.hpp"
#include "actors/safety_rule.hpp"
#include "messages/ids.hpp"

namespace dkv {

class AnswerTimes {
 public:
  explicit AnswerTimes(SafetyRule waits_for_slow) : waits_for_slow_(waits_for_slow) {}

  /// Call when `question` is first sent, and not for its repeats.
  void on_asked(std::uint64_t question, TimePoint now);
  /// Only a node's first answer to a recent question counts. It replaces the node's earlier delay.
  void on_answer(NodeId node, std::uint64_t question, TimePoint now);
  /// The same for a refusal, which needs no sync. So it can only raise the delay.
  void on_refusal(NodeId node, std::uint64_t question, TimePoint now);
  /// The answers to the last question were enough. Forgets all other nodes, and ignores their late answers.
  void on_success();
  void forget(NodeId node) { delays_.erase(node); }

  /// The patience_for() the slowest of all nodes, or of these.
  Duration patience() const;
  Duration patience(const std::vector<NodeId>& nodes) const;

 private:
  struct Question {
    std::uint64_t id;
    TimePoint asked_at;
    std::set<NodeId> answered;
  };

  SafetyRule waits_for_slow_;
  std::deque<Question> questions_;  // oldest first
  std::map<NodeId, Duration> delays_;
};

}  // namespace dkv
