// The registrar's learner: holds the newest topology that is known to be chosen, polls the keepers for newer
// ones, and reports them to local listeners and other nodes. It never changes the register.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/keeper/poll.hpp"
#include "actors/keeper/register_options.hpp"
#include "actors/runtime/jitter.hpp"

namespace dkv {

class RegisterLearner {
 public:
  /// `options` and `random` must outlive it.
  RegisterLearner(NodeId self, TopologyPtr file, const RegisterOptions& options, SplitMix64& random);

  /// The topology that this node started with.
  const TopologyPtr& file() const { return file_; }
  const Balloted& known() const { return known_; }
  bool is_known(const Topology& topology) const {
    return known_.topology && known_.topology->change == topology.change;
  }
  /// The known topology, or null. Until a command changes the layout, it has the addresses of file(): the
  /// cluster may have moved while it was down, by an edit of the file or by --new-hosts.
  TopologyPtr with_addresses() const;
  /// Names the keepers and nodes to ask. Never null, and not always chosen.
  const TopologyPtr& seats() const { return seats_; }
  /// Lasts until the next topology is learned.
  void set_seats(TopologyPtr seats) { seats_ = std::move(seats); }
  std::size_t majority() const { return majority_of(seats_->keepers.size(), options_.rules); }

  /// Like topology_of(), but decodes a topology only once when several keepers report it.
  Result<TopologyPtr> read(const Ballot& ballot, const std::string& bytes);
  /// Returns whether `chosen` replaces the known topology by another. If so, call publish(). Two chosen
  /// topologies conflict only if folders have returned. The later history wins, then the higher version.
  bool learn(const Balloted& chosen, Effects& out);

  /// A topology of the latest history that any node has reported. Never null, and not always chosen.
  const Balloted& latest() const { return latest_; }
  /// A node has accepted this topology. Returns whether it starts a later history than latest().
  bool note_history(const Balloted& accepted, Effects& out);
  /// The listeners' topology belongs to a history that has been replaced.
  bool is_superseded() const { return supersedes(latest_.topology, announced_, options_.rules); }
  /// Not 0 if the listeners have another topology of this version, and the known one is not above it. They
  /// never go back, so the register must skip ahead.
  std::uint64_t version_to_exceed() const;
  /// A node has opened a connection with this topology, which may not be chosen.
  void note_introduction(NodeId node, const std::string& bytes);
  /// N11: the highest version that a node outside `topology` has introduced, or 0. That node gets no answers,
  /// and gives way only to a higher version.
  std::uint64_t version_of_outsiders(const Topology& topology) const;

  /// Whether this process has completed a round (R11), and knows a topology of the newest format (U1). Until
  /// then, listeners get none.
  bool is_ready() const { return ready_ && !has_old_format(); }
  void become_ready(Effects& out);
  const std::vector<Address>& listeners() const { return listeners_; }
  void add_listener(const Address& listener);
  /// Reports the known topology to the local keeper and the listeners.
  void publish(Effects& out);
  /// Reports the result of this node's round to the other nodes, if it may be news. Call it before learn(),
  /// which disconnects the nodes that the result removes.
  void on_round_chosen(const Round& round, Effects& out);
  /// Sends the known topology to a keeper that is unaware of its seat. The first report may have been lost,
  /// or have met a full disk.
  void remind(NodeId keeper, const peer::KeeperIdentity& identity, Effects& out) const;

  void send_known(NodeId node, Effects& out) const;

  void start(TimePoint now) { next_poll_at_ = now; }
  TimePoint next_poll_at() const { return next_poll_at_; }
  void begin_poll(TimePoint now, Effects& out);
  /// Ignores an answer to another poll. Errors: those of topology_of().
  Result<void> take_vote(const peer::RegisterState& message, NodeId keeper);
  /// What the current poll shows to be chosen.
  std::optional<Balloted> polled() const { return poll_.chosen(options_.rules); }
  /// Call once, before the next poll begins. Returns whether the register needs a round: one was left half
  /// done, a keeper has a new folder, most keepers have gone back, or an outsider is ahead.
  bool judge_poll();

 private:
  bool has_old_format() const { return !known_.topology->format_9 && options_.rules.raise_format; }
  void announce(Effects& out);

  NodeId self_;
  const RegisterOptions& options_;
  SplitMix64& random_;
  std::vector<Address> listeners_;

  TopologyPtr file_;
  TopologyPtr seats_;
  Balloted known_;
  Balloted latest_;
  TopologyPtr announced_;  // the last one that the listeners got
  Balloted read_;          // the last one that was decoded
  std::map<NodeId, std::uint64_t> introduced_versions_;
  bool ready_ = false;

  Poll poll_;
  TimePoint next_poll_at_{};
  unsigned unclear_polls_ = 0;  // in a row
};

}  // namespace dkv
