// The keeper: an acceptor of the register, as CASPaxos has it (Rystsov, "CASPaxos: Replicated State Machines
// without logs", 2018). It has a thread of its own, since it waits for the disk: all that a turn changes is
// written and synced once at the turn's end, and only then is anything of that turn answered (R2).
//
// What it answers is true of itself alone; whether it counts is for whoever asks to decide (quorum.hpp), by
// the folder and the `since` that every answer names. It accepts only a topology that names it so. How a new
// folder becomes a keeper's: README.md, "Changing keepers".
//
// Every node has one. Where the topology names none it has no say, and only remembers what was chosen: so
// that the register is not lost with its keepers' folders (R21).
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "actors/keeper/keeper_file.hpp"
#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

struct KeeperOptions {
  std::uint64_t cluster = 0;
  std::uint64_t process = 0;  // of which a new folder's incarnation is made
  RegisterRules rules;
  std::function<NodeHealth(TimePoint)> health{};
  std::function<std::vector<peer::CopySize>()> copy_sizes{};
};

class KeeperActor final : public Actor {
 public:
  KeeperActor(Address self, std::unique_ptr<Disk> disk, const KeeperOptions& options);

  void on_start(TimePoint now, Effects& out) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override { return retry_at_; }

  /// For tests. Void once it has failed.
  const KeeperState& state() const { return state_; }
  bool has_failed() const { return phase_ == Phase::failed; }

 private:
  enum class Phase {
    opening,  // the folder is not open: not tried yet, or it is full
    open,
    failed,  // it answers nothing. After an I/O error it opens its files again, as at a start
  };

  void open(TimePoint now, Effects& out);
  void handle(const peer::RegisterPrepare& message, const Address& from, Effects& out);
  void handle(peer::RegisterAccept& message, const Address& from, Effects& out);
  void handle(peer::RegisterCastingVote& message, const Address& from, Effects& out);
  void handle(const peer::RegisterPoll& message, const Address& from, Effects& out);
  void handle(const peer::RegisterRecall& message, const Address& from, Effects& out);
  void describe_node(const peer::NodeQuery& message, const Address& from, TimePoint now, Effects& out);
  void handle(const TopologyChosen& message, const Address& from, Effects& out);
  template <class Other>
  void handle(const Other&, const Address&, Effects&) {}

  void accept(const Ballot& ballot, std::string bytes, bool is_casting_vote, const Address& from,
              Effects& out);
  void inform_silent_nodes();
  bool is_named_by(const Topology& topology) const;
  bool is_only_keeper() const;
  bool would_go_back(const TopologyPtr& proposed) const;
  peer::KeeperIdentity identity() const { return {state_.incarnation, state_.since}; }
  std::string topology_unless(const Ballot& known) const;
  void answer(const Address& from, Message message);
  bool save(TimePoint now, Effects& out);
  void say_full(const Error& error, TimePoint now, Effects& out);
  void fail(const Error& error, TimePoint now, Effects& out);

  Address self_;
  KeeperOptions options_;
  KeeperFile file_;
  Phase phase_ = Phase::opening;
  KeeperState state_;
  TopologyPtr accepted_;        // state_.topology, decoded; null: none
  TopologyChosen chosen_{};     // the newest that the local registrar has reported
  std::set<NodeId> polled_by_;  // since inform_silent_nodes()
  unsigned own_polls_ = 0;
  bool unsaved_ = false;  // of state_: nothing may be answered before it is on disk
  std::vector<std::pair<Address, Message>> answers_;  // of this turn
  TimePoint retry_at_ = kNever;                       // while the disk is full or fails
};

}  // namespace dkv
