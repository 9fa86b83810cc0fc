// The steward: carries out what operators want of the cluster's layout, on the node that was asked. It works
// out the next change from the newest topology, has the register make it, and goes on until nothing is left
// to do. It stores nothing: a command that its node's end cut short is sent again, to any node.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "actors/keeper/answer_times.hpp"
#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/steward/copy_check.hpp"
#include "actors/steward/healer.hpp"
#include "messages/user.hpp"
#include "topology/plan/plan.hpp"

namespace dkv {

class StewardActor final : public Actor {
 public:
  /// Commands at a time; past this they are refused as overloaded.
  static constexpr std::size_t kMaxCommands = 64;

  /// `process`: different in every run. Without a `first_admin` the node is open, and refuses user commands.
  StewardActor(Address self, std::uint64_t process, const RegisterRules& rules = {},
               std::optional<User> first_admin = {}, const HealerLinks& healing = {})
      : self_(self),
        process_(process),
        rules_(rules),
        first_admin_(std::move(first_admin)),
        verdicts_(healing.verdicts),
        healer_(self.node, ~process, rules, healing) {}

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

 private:
  /// Which nodes are up.
  struct Survey {
    std::uint64_t request = 0;
    TimePoint began{};
    TimePoint ended = kNever;
    KeeperFolders answers{};
    NodeSurvey facts{};
  };
  struct Command {
    Address asker;
    std::uint64_t token = 0;
    rpc::Control wanted;
    TimePoint began;
    std::uint64_t read = 0;  // the read of the register that it needs
    Survey survey{};
    CommandProgress progress{};
    std::optional<CopyCheck> copies{};
    TimePoint scrubs_until{};  // the remaining copy counts as being scrubbed (C4)
    TimePoint ask_at{};        // earliest time to repeat a question
    TimePoint wake_at = kNever;
    std::uint64_t change = 0;   // that the register is making; 0: none
    bool is_paused = false;     // it was answered while it waited for something slow
    bool is_last_step = false;  // of `change`; see Step::is_last
    bool is_done = false;
  };
  /// A command that was answered as unfinished. The same command soon afterwards continues it.
  struct Unfinished {
    Command command;
    TimePoint until;
  };
  /// Empty while the command goes on.
  using Outcome = std::optional<Result<std::string>>;

  void handle(ChangeLayout& message, const Address& from, TimePoint now, Effects& out);
  void handle(RegisterRead& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::CopyState& message, const Address& from, TimePoint now, Effects& out);
  void handle(TopologyChanged& message, const Address& from, TimePoint now, Effects& out);
  void handle(ChangeSettled& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::NodeState& message, const Address& from, TimePoint now, Effects& out);
  void handle(RegisterReach& message, const Address& from, TimePoint now, Effects& out);
  template <class Other>
  void handle(Other&, const Address&, TimePoint, Effects&) {}

  /// Those that are running or unfinished.
  std::vector<Command*> all_commands();
  Outcome tend(Command& command, TimePoint now, Effects& out);
  Outcome carry_out(Command& command, TopologyChange change, TimePoint now, Effects& out);
  void answer(const Command& command, const Result<std::string>& outcome, TimePoint now, Effects& out);
  static Outcome pause(Command& command, const char* step, TimePoint now);
  Outcome await_register(Command& command, Error failure, TimePoint now) const;
  void begin_survey(Command& command, TimePoint now);
  bool survey_nodes(Command& command, TimePoint now, Effects& out);
  Result<void> confirm_copies(Command& command, const TopologyChange& change, TimePoint now, Effects& out);
  static bool may_ask(Command& command, TimePoint now);
  Error no_majority(const rpc::Control& wanted) const;

  Address self_;
  std::uint64_t process_;
  RegisterRules rules_;
  std::optional<User> first_admin_;
  std::shared_ptr<const NodeVerdicts> verdicts_;
  Healer healer_;
  TopologyPtr topology_;
  TimePoint learnt_at_{};
  std::vector<Command> commands_;
  std::vector<Unfinished> unfinished_;  // at most kMaxCommands
  std::uint64_t reads_begun_ = 0;       // one at a time
  std::uint64_t reads_done_ = 0;
  std::uint64_t requests_ = 0;
  std::uint64_t changes_ = 0;
  bool isolated_ = true;
  TimePoint register_asked_at_{};                 // for the latest read or change
  AnswerTimes read_times_{rules_.wait_for_slow};  // of the local registrar
  AnswerTimes survey_times_{rules_.wait_for_slow};
  AnswerTimes copy_times_{rules_.wait_for_slow};
};

}  // namespace dkv
