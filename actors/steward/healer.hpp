// Carries out heal_plan() for the shards that its node leads. It lives inside the steward, and shares its
// address. It takes only steps that an operator could take, under the same rules (R12, C1, C2, C4).
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "actors/keeper/answer_times.hpp"
#include "actors/member/node_verdicts.hpp"
#include "actors/steward/copy_check.hpp"
#include "actors/steward/heal_board.hpp"
#include "actors/steward/heal_observer.hpp"

namespace dkv {

struct HealerLinks {
  std::shared_ptr<const NodeVerdicts> verdicts = std::make_shared<NodeVerdicts>();
  std::shared_ptr<HealBoard> board = std::make_shared<HealBoard>();
};

class Healer {
 public:
  /// `process` must differ from the steward's, so that each knows its own answers.
  Healer(NodeId self, std::uint64_t process, const RegisterRules& rules, const HealerLinks& links)
      : self_(self),
        process_(process),
        rules_(rules),
        board_(links.board),
        observer_(self, process, rules, links.verdicts) {}

  /// Takes every message of the steward.
  void on_message(const Envelope& envelope, TimePoint now, Effects& out);
  void on_turn_end(TimePoint now, Effects& out);
  TimePoint wake_at() const { return topology_ ? tick_at_ : kNever; }

 private:
  void learn(const TopologyPtr& topology, TimePoint now);
  void on_settled(const ChangeSettled& settled, Effects& out);
  void on_copy(NodeId node, const peer::CopyState& state, TimePoint now);
  void review(TimePoint now, Effects& out);
  void hand_over(const HealHandover& handover, TimePoint now, Effects& out);
  bool is_confirmed(const HealChange& step, TimePoint now, Effects& out);
  void propose(HealChange step, TimePoint now, Effects& out);

  NodeId self_;
  std::uint64_t process_;
  RegisterRules rules_;
  std::shared_ptr<HealBoard> board_;
  HealObserver observer_;
  TopologyPtr topology_;  // null below format 8
  HealStatus status_;
  bool is_isolated_ = true;
  bool has_news_ = false;  // the plan is reviewed before the next tick
  TimePoint ticked_at_{};
  TimePoint tick_at_{};
  TimePoint pause_ends_at_{};
  std::optional<HealChange> proposed_;
  std::map<std::pair<ShardId, NodeId>, CopyCheck> checks_;  // by the copy that is to go
  std::map<ShardId, TimePoint> handover_retry_at_;
  std::uint64_t requests_ = 0;
  AnswerTimes copy_times_{rules_.wait_for_slow};
};

}  // namespace dkv
