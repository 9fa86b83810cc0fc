#include "gateway/cli/cluster/layout_change.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>
#include <tuple>

#include "gateway/cli/cluster/spread_primaries.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/diagnosis/fill_progress.hpp"
#include "gateway/diagnosis/moves.hpp"
#include "messages/compat.hpp"
#include "messages/compat_requests.hpp"
#include "messages/release_number.hpp"
#include "topology/fills.hpp"
#include "topology/members.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kBetweenQuestions = 200ms;
/// Longer than a node works on a command before it says how far it is.
constexpr std::chrono::milliseconds kLayoutAnswersWithin = 6s;
/// Whoever lives. So a dead node holds up nothing for long.
constexpr std::chrono::milliseconds kStatusAnswersWithin = 2s;

/// What is to be removed and is not there. That is as good as done; but the name may be misspelt.
std::string nothing_there(const Topology& topology, const rpc::Control& command) {
  if (command.action == rpc::ControlAction::remove_shard && topology.find_shard(command.shard) == nullptr)
    return "there is no shard \"" + command.shard + "\", so nothing was removed";
  if (command.action == rpc::ControlAction::remove_node && topology.find_node(command.node) == nullptr)
    return "there is no node \"" + command.node + "\", so nothing was removed";
  return {};
}

/// Empty, or what the operator may not expect of a command that succeeds.
std::string warning_for(const Topology& topology, const rpc::Control& command, bool is_node_running) {
  if (command.action == rpc::ControlAction::move_node && is_node_running) {
    const auto step = next_step(topology, command, {});
    if (!step || !step->change) return {};
    const bool is_only_keeper =
        topology.keepers.size() == 1 && topology.keepers.front().node == topology.find_node(command.node)->id;
    return command.node + " is still running at its old addresses. Restart it at the new ones with --join" +
           (is_only_keeper ? ". It is the only keeper: if the new address is wrong, start it with --host "
                             "ADDRESS and move it again"
                           : "");
  }
  const auto has_cut = [](const ShardInfo& shard) { return shard.cut != Epoch{}; };
  if (command.action == rpc::ControlAction::remove_node && !is_node_running &&
      topology.find_node(command.node) != nullptr && std::ranges::any_of(topology.shards, has_cut)) {
    return "if " + command.node +
           " has been down since before a forced promotion, only its data folder may have some acknowledged "
           "writes. Before you delete it, read it with: distrikv export --data DIR";
  }
  if (command.action != rpc::ControlAction::add_shard || topology.find_shard(command.shard) != nullptr)
    return {};
  const bool is_volatile = compat::store_name(command) == name_of(StoreKind::memory);
  const bool has_source = std::any_of(topology.slots.begin(), topology.slots.end(), [&](ShardId owner) {
    return (topology.find_shard(owner)->store == StoreKind::memory) == is_volatile;
  });
  if (has_source) return {};
  return "shard " + command.shard +
         " gets no slots: slots cannot migrate between volatile and durable shards. Remove it and add it " +
         (is_volatile ? "without" : "with") + " --volatile";
}

/// Why a command that succeeds has changed nothing.
const char* why_no_effect(rpc::ControlAction action) {
  switch (action) {
    case rpc::ControlAction::stop_moves:
      return "there is no move of slots or copies to stop. To stop the copies of healing, run: distrikv heal "
             "off";
    case rpc::ControlAction::rebalance:
      return "the slots and primaries are as even as they can be now";
    case rpc::ControlAction::rebalance_copies:
      return "no move would spread the copies more evenly";
    default:
      return "the cluster is already as this command asks";
  }
}

/// Whether this value of Topology::move_rate would hold back anything that is moving now.
bool would_slow_a_move(Topology topology, std::uint64_t rate) {
  if (topology.placement != 0 && topology.goal != topology.slots) return true;
  topology.move_rate = rate;
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
    return std::ranges::any_of(shard.replicas, [&](NodeId node) {
      const bool is_move = is_stand_in(shard, node) && pair_of(shard, node)->is_move;
      return fill_rate(topology, shard, node) == rate && (rate != 0 || is_move);
    });
  });
}

/// Empty, or what goes on after the command has succeeded.
std::string sequel_of(const Topology& topology, const rpc::Control& command) {
  if (command.action == rpc::ControlAction::limit_moves && !command.only_tells) {
    const std::uint64_t rate = compat::move_rate_kib(command);
    if (rate == kAnyMoveRate || would_slow_a_move(topology, rate)) return {};
    return std::string("this affects nothing that is moving now. The ") + (rate == 0 ? "pause" : "limit") +
           " applies to later moves, until you run: distrikv rebalance --resume";
  }
  if (rpc::concerns_compression(command.action) && !command.only_tells)
    return "this applies to new writes. To convert the stored values, run: distrikv compact";
  if (command.action != rpc::ControlAction::add_copy || command.only_tells) return {};
  const ShardInfo* shard = topology.find_shard(command.shard);
  const NodeInfo* node = topology.find_node(command.node);
  if (shard != nullptr && node != nullptr && has_current_copy(*shard, node->id)) return {};
  return "the copy of shard " + command.shard + " on " + command.node +
         " is filling; it can take over once it is in sync";
}

/// The release whose features a form of `enable` turns on. Nothing for other commands.
std::optional<ReleaseNumber> release_enabled_by(rpc::ControlAction action) {
  if (action == rpc::ControlAction::enable_transactions) return kReleaseWithTransactions;
  if (action == rpc::ControlAction::enable_resilience) return kReleaseWithResilience;
  return action == rpc::ControlAction::enable_all ? std::optional(kReleaseWithHistories) : std::nullopt;
}

std::string upgrade_request(const std::string& node, const ReleaseNumber& release) {
  return node + " runs a release before " + to_string(release) + ". Upgrade every node";
}

/// Sends a command to one node until that fails, then to another.
class Sender {
 public:
  explicit Sender(ClientOptions options) : seeds_(options.seeds), client_(std::move(options)) {}

  Result<std::string> send(Client& observer, const rpc::Control& command) {
    const auto release = release_enabled_by(command.action);
    if (node_.empty()) {
      const auto topology = choose_node(observer, compat::subject_node(command), release);
      if (!topology) return topology.error();
      has_healing_ = topology->format_8;
      if (failures_.empty()) {
        nothing_there_ = nothing_there(*topology, command);
        warning_ = warning_for(*topology, command, is_subject_running_);
        sequel_ = sequel_of(*topology, command);
        first_version_ = topology->version;
      }
      // This node has not seen the earlier steps, and would repeat those that another command has undone.
      if (progress_) {
        if (auto intact = progress_->observe(*topology, command); !intact) return intact.error();
      }
    }
    auto answer = client_.control(node_, command);
    if (answer && release && are_all_older_)
      warning_ = "every node runs a release before " + to_string(*release) + ", whose features stay off";
    if (answer) return nothing_there_.empty() ? *answer : nothing_there_;
    if (release && compat::lacks_request(answer.error()))
      answer = Error{Errc::unavailable, upgrade_request(node_, *release)};
    // An older node would only say that it does not know the command.
    if (rpc::concerns_healing(command.action) && !has_healing_ && compat::lacks_request(answer.error()))
      return Error{Errc::bad_request, "healing is not enabled. Upgrade every node, and run: distrikv enable"};
    if (rpc::concerns_compression(command.action) && compat::lacks_request(answer.error()))
      return Error{Errc::bad_request,
                   "compression needs 0.5.0. Upgrade every node, and run: distrikv enable"};
    if (!compat::step_in_progress(answer.error())) {
      ++failures_[std::exchange(node_, {})];
    } else if (const auto topology = observer.whole_topology_of(node_)) {
      if (!progress_) progress_.emplace();
      std::ignore = progress_->observe(*topology, command);  // this node reports it in its next answer
    }
    return answer;
  }

  /// Prints to stderr what the operator should know of a command that has succeeded.
  void print_remarks() const {
    if (!warning_.empty()) warn(warning_);
    if (!sequel_.empty()) print_escaped(sequel_, stderr);
  }

  /// Whether this final answer shows that the topology is still the one from before the command.
  bool had_no_effect(const std::string& answer) const { return answer == compat::done_in(first_version_); }

 private:
  /// Sets node_ and returns its topology. Prefers nodes that reach the keepers, have not failed this command,
  /// are not its subject and are up to date, in that order. A node before `release` would enable only the
  /// features that it knows, and report success. So it is chosen only if no node has been upgraded.
  Result<Topology> choose_node(Client& observer, const std::string& subject,
                               const std::optional<ReleaseNumber>& release) {
    const auto topology = observer.topology();
    if (!topology) return topology.error();
    std::vector<std::string> endpoints;
    for (const NodeInfo& node : (*topology)->nodes) endpoints.push_back(node.rpc);
    auto statuses = observer.status(endpoints);
    if (const auto admitted = check_admitted(statuses); !admitted) return admitted.error();
    const auto is_usable = [](const Result<NodeStatus>& status) { return status && !status->isolated; };
    if (std::none_of(statuses.begin(), statuses.end(), is_usable)) {  // the topology's addresses may be old
      endpoints.insert(endpoints.end(), seeds_.begin(), seeds_.end());
      for (auto& status : observer.status(seeds_)) statuses.push_back(std::move(status));
    }
    const auto is_older = [&](const Result<NodeStatus>& status) {
      return release && status && !runs_at_least(*status, *release);
    };
    are_all_older_ = std::ranges::all_of(statuses, is_older);
    Error why{Errc::unavailable, "no node is reachable"};
    std::multimap<std::tuple<bool, unsigned, bool, std::uint64_t>, std::string> ranked;
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
      if (!statuses[i]) continue;
      if (release && is_older(statuses[i]) && !are_all_older_) {
        why.message = upgrade_request(statuses[i]->node, *release);
        continue;
      }
      if (statuses[i]->node == subject && i < (*topology)->nodes.size()) is_subject_running_ = true;
      const unsigned failures = failures_.contains(endpoints[i]) ? failures_.at(endpoints[i]) : 0;
      ranked.emplace(std::tuple(statuses[i]->isolated, failures, statuses[i]->node == subject,
                                UINT64_MAX - statuses[i]->topology_version),
                     endpoints[i]);
    }
    for (const auto& [rank, endpoint] : ranked) {
      auto known = observer.whole_topology_of(endpoint);
      if (known && known->id == (*topology)->id) {
        node_ = endpoint;
        // So that nodes which have joined are candidates next time.
        if (known->version > (*topology)->version) std::ignore = observer.topology_of(endpoint);
        return known;
      }
      if (!known && compat::lacks_request(known.error()))
        why.message = "the reachable nodes run an older release; upgrade them first";
    }
    return why;
  }

  std::vector<std::string> seeds_;
  Client client_;
  std::string node_;                          // empty: none yet
  std::map<std::string, unsigned> failures_;  // by endpoint
  std::optional<CommandProgress> progress_;   // once the command is under way
  std::string nothing_there_;
  std::string warning_;
  std::string sequel_;
  std::uint64_t first_version_ = 0;
  bool has_healing_ = false;
  bool are_all_older_ = false;       // than the release that the command enables
  bool is_subject_running_ = false;  // at its registered address
};

/// What may hold up a command until an operator acts: a full disk, for example, or a shard that is lost.
std::vector<std::string> obstacles_in(const ClusterView& view) {
  std::vector<std::string> obstacles;
  for (const ShardInfo& shard : view.topology->shards) {
    if (view.server_of(shard.id) == nullptr) {
      if (!view.answers_at(shard.primary))
        obstacles.push_back("shard " + shard.name + " is unavailable: see distrikv status");
      continue;
    }
    for (const NodeInfo& node : view.topology->nodes) {
      const MemberStatus* copy = view.member(node.id, shard.id);
      if (copy != nullptr && !copy->problem.empty())
        obstacles.push_back("shard " + shard.name + " on " + node.name + ": " + copy->problem);
    }
  }
  return obstacles;
}

std::vector<std::string> fills_in(const ClusterView& view) {
  std::vector<std::string> fills;
  for (const ShardInfo& shard : view.topology->shards) {
    for (const NodeId node : shard.replicas) {
      if (const auto fill = fill_progress(view, shard, node); fill && !has_current_copy(shard, node))
        fills.push_back("shard " + shard.name + " on " + view.name_of(node) + ": " + describe(*fill));
    }
  }
  return fills;
}

/// A removal waits for the other copies of the node's shards, unless their nodes are being removed too.
bool holds_up_removal(const ClusterView& view, NodeId other, const rpc::Control& command) {
  const Topology& topology = *view.topology;
  const NodeInfo* leaving = topology.find_node(command.node);
  if (command.action != rpc::ControlAction::remove_node || leaving == nullptr || other == leaving->id ||
      view.answers_at(other) || contains(topology.leaving, other))
    return false;
  return std::any_of(topology.shards.begin(), topology.shards.end(), [&](const ShardInfo& shard) {
    return is_member(shard, leaving->id) && is_member(shard, other) && pair_of(shard, other) == nullptr;
  });
}

/// How far slots are that are on their way, how long it will take by what has come since the last call, and
/// who does not answer.
class LayoutProgress {
 public:
  std::string look(Observer& observer, const rpc::Control& command) {
    const auto view = look_at_cluster(observer, StatusDetail::usage);
    if (!view) return {};
    const auto now = std::chrono::steady_clock::now();
    std::string text;
    const auto say = [&](const std::string& what) { text += (text.empty() ? "" : "; ") + what; };
    const auto moves = rpc::concerns_slots(command.action) ? moves_of(*view) : std::vector<Move>();
    for (const Move& move : moves) {
      if (move.taker == nullptr && move.awaits.empty()) continue;
      say(describe(move));
      if (move.taker == nullptr) continue;
      Seen& before = seen_[{move.from->id, move.to->id}];
      const double seconds = std::chrono::duration<double>(now - before.at).count();
      const double came =
          static_cast<double>(move.taker->copied_records) - static_cast<double>(before.records);
      const auto to_come = static_cast<double>(compat::records_to_migrate(*move.taker));
      if (before.records > 0 && came > 0 && to_come > 0)
        text += ", " + std::to_string(std::lround(to_come * seconds / came)) + " s left";
      before = {move.taker->copied_records, now};
    }
    for (const std::string& fill : fills_in(*view)) say(fill);
    for (const std::string& obstacle : obstacles_in(*view)) say(obstacle);
    if (const auto silent = view->silent_nodes(); !silent.empty())
      say(list(silent) + (silent.size() == 1 ? " is unreachable" : " are unreachable"));
    for (const NodeInfo& node : view->topology->nodes) {
      if (holds_up_removal(*view, node.id, command))
        say("if " + node.name + " is permanently lost, also run: distrikv node remove " + node.name);
    }
    return text;
  }

 private:
  struct Seen {
    std::uint64_t records = 0;
    std::chrono::steady_clock::time_point at;
  };
  std::map<std::pair<ShardId, ShardId>, Seen> seen_;
};

/// New keepers vote only once they have been admitted. Until then the cluster may have no majority.
void await_keepers(Observer& observer, std::chrono::milliseconds patience) {
  for (const Wait wait("the keepers", patience); wait.has_time(); wait.pause(kBetweenQuestions)) {
    if (const auto view = look_at_cluster(observer); view && view->has_register_majority()) return;
  }
}

}  // namespace

Result<std::string> run_layout_command(const GlobalOptions& options, rpc::Control command) {
  const auto made = client_options(options);
  if (!made) return made.error();
  Observer observer(with_deadline(*made, kStatusAnswersWithin));
  // Of each question: a node that dies is not waited for, and another one is asked.
  Sender sender(with_deadline(*made, kLayoutAnswersWithin));
  const auto patience = options.timeout.value_or(kDefaultTimeout);
  // The timeout runs from the first failure, because waiting for one dead node can use all of it.
  Wait wait("the change", patience);
  bool is_failing = false;
  std::optional<Error> undecided;  // an attempt that may still take effect
  std::string told, shown;         // last
  const auto tell = [](std::string text, std::string& last) {
    if (text.empty() || text == last) return;
    print_escaped(text, stderr);
    last = std::move(text);
  };
  LayoutProgress progress;
  const bool is_rebalance = command.action == rpc::ControlAction::rebalance;
  while (true) {
    auto done = sender.send(observer, command);
    if (done) sender.print_remarks();
    if (done && command.action == rpc::ControlAction::give_keepers && !command.only_tells)
      await_keepers(observer, patience);
    if (done) {
      if (is_rebalance) done = spread_primaries(*made, command.only_tells, *done);
      if (done && sender.had_no_effect(*done))
        print_escaped(std::string("nothing was changed: ") + why_no_effect(command.action), stderr);
      return done;
    }
    const Error& why = done.error();
    if (const auto step = compat::step_in_progress(why)) {
      is_failing = false;
      undecided.reset();
      tell(*step, told);
      tell(progress.look(observer, command), shown);
      // It is not to be started again if somebody stops it meanwhile.
      if (command.action == rpc::ControlAction::rebalance) command.action = rpc::ControlAction::await_moves;
    } else if (why.code != Errc::unavailable && why.code != Errc::unknown_outcome) {
      return why;
    } else {
      if (why.code == Errc::unknown_outcome) undecided = why;
      if (!std::exchange(is_failing, true)) wait.restart();
      if (!wait.has_time()) return undecided.value_or(why);
    }
    wait.pause(kBetweenQuestions);
  }
}

}  // namespace dkv::cli
