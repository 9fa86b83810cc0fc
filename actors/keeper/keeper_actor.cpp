#include "actors/keeper/keeper_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/keeper/quorum.hpp"
#include "actors/runtime/jitter.hpp"
#include "messages/compat.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {
/// How soon room on a full disk is noticed.
constexpr Duration kRetryInterval = 500ms;
/// A node that has not polled during this many polls of the local registrar may not know this keeper.
constexpr unsigned kSilentPolls = 5;
}  // namespace

KeeperActor::KeeperActor(Address self, std::unique_ptr<Disk> disk, const KeeperOptions& options)
    : self_(self),
      options_(options),
      file_(std::move(disk), options.cluster, self.node, options.rules.reserve_space) {}

void KeeperActor::on_start(TimePoint now, Effects& out) { open(now, out); }

void KeeperActor::open(TimePoint now, Effects& out) {
  const std::uint64_t incarnation = SplitMix64(options_.process ^ self_.node.value).next() | 1;
  auto state = file_.open(incarnation);
  if (!state && state.error().code == Errc::disk_full) return say_full(state.error(), now, out);
  if (!state) return fail(state.error(), now, out);
  state_ = std::move(*state);
  auto accepted = decode_topology(state_.topology);
  accepted_ = accepted ? std::make_shared<const Topology>(std::move(*accepted)) : nullptr;
  if (phase_ == Phase::failed) out.log(LogLevel::info, "keeper: the disk works again; voting resumes");
  phase_ = Phase::open;
  unsaved_ = false;
  retry_at_ = kNever;
  if (file_.was_repaired()) {
    out.log(LogLevel::warning, "keeper: one state file was damaged or incomplete; recovered from the other");
  }
  if (chosen_.topology) handle(TopologyChosen(chosen_), self_, out);
}

void KeeperActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  if (phase_ != Phase::open) {
    if (const auto* chosen = std::get_if<TopologyChosen>(&envelope.message)) chosen_ = *chosen;
    return;
  }
  if (const auto* query = std::get_if<peer::NodeQuery>(&envelope.message))
    return describe_node(*query, envelope.from, now, out);
  std::visit([&](auto& message) { handle(message, envelope.from, out); }, envelope.message);
}

/// Idempotent: a promise that was lost is asked for again at the same ballot.
void KeeperActor::handle(const peer::RegisterPrepare& message, const Address& from, Effects&) {
  if (message.ballot < state_.promised)
    return answer(from, peer::RegisterNack{message.ballot, state_.promised});
  if (message.ballot > state_.promised) {
    state_.promised = message.ballot;
    if (options_.rules.persist_promises) unsaved_ = true;
  }
  answer(from,
         peer::RegisterPromise{message.ballot, identity(), state_.accepted, topology_unless(message.known)});
}

void KeeperActor::handle(peer::RegisterAccept& message, const Address& from, Effects& out) {
  accept(message.ballot, std::move(message.topology), false, from, out);
}

void KeeperActor::handle(peer::RegisterCastingVote& message, const Address& from, Effects& out) {
  if (message.keeper == identity()) accept(message.ballot, std::move(message.topology), true, from, out);
}

void KeeperActor::accept(const Ballot& ballot, std::string bytes, bool is_casting_vote, const Address& from,
                         Effects& out) {
  if (ballot < state_.promised) return answer(from, peer::RegisterNack{ballot, state_.promised});
  if (ballot != state_.accepted) {
    auto decoded = decode_topology(bytes);
    if (!decoded) {
      return out.log(LogLevel::error, "keeper: node " + std::to_string(from.node.value) +
                                          " proposed an invalid topology: " + decoded.error().message);
    }
    auto topology = std::make_shared<const Topology>(std::move(*decoded));
    if (supersedes(accepted_, topology, options_.rules) || would_go_back(topology))
      return answer(from, peer::RegisterNack{ballot, state_.promised});
    // Registrars treat a topology as chosen if a node holds it without being one of its keepers. So a keeper
    // that is being replaced may vote only if its vote decides (C3).
    if (!is_named_by(*topology) && !is_casting_vote && !is_only_keeper()) return;
    state_.promised = state_.accepted = ballot;
    state_.topology = std::move(bytes);
    accepted_ = std::move(topology);
    if (options_.rules.persist_promises) unsaved_ = true;
  }
  answer(from, peer::RegisterAccepted{ballot, identity()});
}

void KeeperActor::handle(const peer::RegisterPoll& message, const Address& from, Effects&) {
  answer(from, peer::RegisterState{message.process, message.request, identity(), state_.accepted,
                                   topology_unless(message.known)});
  if (message.known == chosen_.ballot) polled_by_.insert(from.node);
  if (from.node == self_.node && ++own_polls_ % kSilentPolls == 0) inform_silent_nodes();
}

/// A node that was cut off while the keepers changed may know too few of them to learn anything by polling.
/// One whose folder was rolled back may even have found a majority of the earlier keepers (N5).
void KeeperActor::inform_silent_nodes() {
  const std::set<NodeId> current = std::exchange(polled_by_, {});
  const TopologyPtr& topology = chosen_.topology;
  if (!topology) return;
  std::string bytes;
  for (const NodeInfo& node : topology->nodes) {
    if (current.contains(node.id)) continue;
    if (bytes.empty()) bytes = encode(*topology);
    answer({node.id, Role::registrar, {}}, peer::RegisterChosen{chosen_.ballot, bytes});
  }
}

/// Of a node without a keeper: what was chosen, as far as it was told.
void KeeperActor::handle(const peer::RegisterRecall& message, const Address& from, Effects& out) {
  handle(peer::RegisterPoll{message.process, 0, message.known}, from, out);
}

/// What was chosen may be taken over at any time: it is no vote, since a majority has given its own. It is
/// how a new folder learns that it is a keeper's, and with it, in the same write, all that such a one has to
/// know.
void KeeperActor::handle(const TopologyChosen& message, const Address&, Effects& out) {
  chosen_ = message;
  if (supersedes(accepted_, message.topology, options_.rules)) return;
  // Within one history, whatever was accepted at a higher ballot has at least this version.
  const bool is_newer = message.ballot > state_.accepted || supersedes(message.topology, accepted_, options_.rules) ||
                        (accepted_ && message.topology->version > accepted_->version);
  const Keeper* named = find_keeper(*message.topology, self_.node);
  const bool is_admitted =
      named != nullptr && named->incarnation == state_.incarnation && named->since > state_.since;
  if (!is_newer && !is_admitted) return;
  if (is_admitted) {
    out.log(LogLevel::info, "keeper: admitted by topology version " + std::to_string(named->since));
    state_.since = named->since;
  }
  if (is_newer) {
    accepted_ = message.topology;
    state_.accepted = message.ballot;
    state_.topology = encode(*message.topology);
    state_.promised = std::max(state_.promised, message.ballot);
  }
  unsaved_ = true;
}

void KeeperActor::describe_node(const peer::NodeQuery& message, const Address& from, TimePoint now,
                                Effects& out) {
  peer::NodeState state{message.process, message.request, state_.incarnation};
  if ((message.request & compat::kAsksForHealth) != 0 && options_.health) state.health = options_.health(now);
  if (state.health && (message.request & compat::kAsksForSizes) != 0 && options_.copy_sizes)
    state.copies = options_.copy_sizes();
  // The incarnation is on disk already, so only a keeper that cannot save waits for the turn's end.
  if (retry_at_ == kNever) return out.send(from, std::move(state));
  answers_.emplace_back(from, std::move(state));
}

/// N5: only a node that knows the other side of a rollback proposes a version below a chosen one.
bool KeeperActor::would_go_back(const TopologyPtr& proposed) const {
  return chosen_.topology && proposed->version < chosen_.topology->version && options_.rules.never_older &&
         !supersedes(proposed, chosen_.topology, options_.rules);
}

/// By what it has accepted last.
bool KeeperActor::is_only_keeper() const {
  return accepted_ && accepted_->keepers.size() == 1 && is_named_by(*accepted_);
}

bool KeeperActor::is_named_by(const Topology& topology) const {
  return counts(topology, self_.node, identity(), options_.rules);
}

std::string KeeperActor::topology_unless(const Ballot& known) const {
  return state_.accepted == known ? std::string() : state_.topology;
}

void KeeperActor::answer(const Address& from, Message message) {
  answers_.emplace_back(Address{from.node, Role::registrar, {}}, std::move(message));
}

void KeeperActor::on_turn_end(TimePoint now, Effects& out) {
  if (phase_ != Phase::open && now >= retry_at_) open(now, out);
  const bool may_answer = phase_ == Phase::open && (!unsaved_ || save(now, out));
  if (may_answer) {
    for (auto& [to, message] : answers_) out.send(to, std::move(message));
  }
  answers_.clear();
}

/// False: it is not on disk, so nothing of this turn may be answered.
bool KeeperActor::save(TimePoint now, Effects& out) {
  if (auto saved = file_.save(state_); !saved) {
    saved.error().code == Errc::disk_full ? say_full(saved.error(), now, out) : fail(saved.error(), now, out);
    return false;
  }
  if (retry_at_ != kNever) out.log(LogLevel::info, "keeper: disk space is available again");
  retry_at_ = kNever;
  unsaved_ = false;
  return true;
}

void KeeperActor::say_full(const Error& error, TimePoint now, Effects& out) {
  if (retry_at_ == kNever)
    out.log(LogLevel::warning, "keeper: the disk is full; not voting until space is freed: " + error.message);
  retry_at_ = now + kRetryInterval;
}

void KeeperActor::fail(const Error& error, TimePoint now, Effects& out) {
  const bool may_pass = error.code == Errc::io_error;
  retry_at_ = may_pass ? now + kRetryInterval : kNever;
  if (std::exchange(phase_, Phase::failed) == Phase::failed && may_pass) return;
  const std::string until = may_pass ? " until the disk works: " : "; fix the cause and restart the node: ";
  out.log(LogLevel::error, "keeper: stopped voting" + until + error.message);
}

}  // namespace dkv
